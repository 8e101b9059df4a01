/** Which client certificates are good. Read each time: both may change. */
export interface ClientTrust {
  /** PEM, one or more CAs. */
  readonly clientCa: string;
  /** Whether the certificate, though it has not expired, is good no more: its node was removed from the cluster. */
  readonly isRevoked?: (certificate: HeldCertificate) => boolean;
}

export interface HeldCertificate {
  /** The node that it was issued to: see `holderOf`. */
  readonly node: string | undefined;
  /** Milliseconds since 1970. */
  readonly validFrom: number;
}
