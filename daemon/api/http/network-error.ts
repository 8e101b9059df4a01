import { hostPort } from '../../lib/host-port.ts';

/** Why a connection failed, as upstream words it: people search for these words. */
export function goNetworkError(error: Error, host: string, port: number): string {
  const { code = '' } = error as NodeJS.ErrnoException;
  const at = `dial tcp ${hostPort(host, port)}`;
  if (code === 'ECONNREFUSED') return `${at}: connect: connection refused`;
  if (code === 'EHOSTUNREACH') return `${at}: connect: no route to host`;
  if (code === 'ENETUNREACH') return `${at}: connect: network is unreachable`;
  if (code === 'ETIMEDOUT') return `${at}: i/o timeout`;
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return `dial tcp: lookup ${host}: no such host`;
  if (code === 'ECONNRESET') return 'EOF';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `tls: failed to verify certificate: x509: ${error.message}`;
  }
  if (/CERT|SELF_SIGNED|UNABLE_TO/.test(code)) {
    return 'tls: failed to verify certificate: x509: certificate signed by unknown authority';
  }
  return error.message;
}
