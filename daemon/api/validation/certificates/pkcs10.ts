// Needed by @peculiar/x509's dependency injection before it is loaded.
import 'reflect-metadata';
import { constants, createPublicKey, verify } from 'node:crypto';
import { Pkcs10CertificateRequest } from '@peculiar/x509';

/** Go's words for a wrong signature, by the type of the key. */
const failures: Readonly<Record<string, string>> = {
  rsa: 'crypto/rsa: verification error',
  ec: 'x509: ECDSA verification failure',
  ed25519: 'x509: Ed25519 verification failure',
};

class SignedRequest extends Pkcs10CertificateRequest {
  /** The library's `verify` is asynchronous, and validators are not. */
  signatureProblem(): string | undefined {
    const key = createPublicKey({ key: Buffer.from(this.publicKey.rawData), format: 'der', type: 'spki' });
    const failure = failures[key.asymmetricKeyType ?? ''];
    if (failure === undefined) return 'x509: cannot verify signature: algorithm unimplemented';
    const { name, hash }: { name?: string; hash?: { name: string } } = this.signatureAlgorithm;
    const signer = name === 'RSA-PSS' ? { key, padding: constants.RSA_PKCS1_PSS_PADDING } : key;
    const signed = Buffer.from(this.asn.certificationRequestInfoRaw!);
    return verify(hash?.name, signed, signer, Buffer.from(this.signature)) ? undefined : failure;
  }
}

/** Why `pem` is no certificate request that is signed by its own key (RFC 2986); undefined when it is one. */
export function pkcs10Problem(pem: string): string | undefined {
  if (!pem.includes('-----BEGIN CERTIFICATE REQUEST-----')) return 'PEM block type must be CERTIFICATE REQUEST';
  try {
    return new SignedRequest(pem).signatureProblem();
  } catch {
    // Whatever the parsers throw, it is about the bytes.
    return 'asn1: syntax error: truncated tag or length';
  }
}
