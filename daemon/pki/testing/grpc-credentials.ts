import type { SecureContextOptions } from 'node:tls';
import { ServerCredentials } from '@grpc/grpc-js';
import type { Renewals } from '../../transport/tls/renewals.ts';

export interface GrpcServerTls {
  readonly cert: string;
  readonly key: string;
  /** The CA of the allowed clients. If absent, anyone may call without a certificate. */
  readonly clientCa?: string;
  readonly renewals?: Renewals | undefined;
}

function contextOf({ cert, key, clientCa }: GrpcServerTls): SecureContextOptions {
  return { cert, key, minVersion: 'TLSv1.3', ...(clientCa === undefined ? {} : { ca: clientCa }) };
}

class LiveServerCredentials extends ServerCredentials {
  constructor(tls: GrpcServerTls) {
    const isMutual = tls.clientCa !== undefined;
    super({ requestCert: isMutual, rejectUnauthorized: isMutual }, contextOf(tls));
    tls.renewals?.(() => this.updateSecureContextOptions(contextOf(tls)));
  }

  override _equals(other: ServerCredentials): boolean {
    return other === this;
  }
}

/** Credentials of a grpc-js server that shows and believes what `tls` says now, not what it said when the server started. */
export function serverCredentials(tls: GrpcServerTls): ServerCredentials {
  return new LiveServerCredentials(tls);
}
