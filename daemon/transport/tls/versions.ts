import { constants } from 'node:crypto';
import type { SecureContextOptions, SecureVersion } from 'node:tls';

/** The values of `--tls-min-version`, as upstream spells them. */
export type TlsVersion = 'VersionTLS12' | 'VersionTLS13';

const protocols: Readonly<Record<TlsVersion, SecureVersion>> = { VersionTLS12: 'TLSv1.2', VersionTLS13: 'TLSv1.3' };

/** In Go's order. OpenSSL begins with AES-256, which makes long lists slower. */
const ciphers = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
  // TLS 1.2: forward secrecy and AEAD only, which is also what HTTP/2 requires (RFC 9113, 9.2.2).
  'ECDHE-ECDSA-AES128-GCM-SHA256',
  'ECDHE-RSA-AES128-GCM-SHA256',
  'ECDHE-ECDSA-AES256-GCM-SHA384',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-CHACHA20-POLY1305',
  'ECDHE-RSA-CHACHA20-POLY1305',
].join(':');

/** Protocol versions and ciphers of the ports that other people's clients connect to: the API's and the kubelet's. */
export function publicTlsOptions(minVersion: TlsVersion = 'VersionTLS12'): SecureContextOptions {
  // A connection's client certificate is read once, so it must not change by a renegotiation.
  return { minVersion: protocols[minVersion], ciphers, secureOptions: constants.SSL_OP_NO_RENEGOTIATION };
}
