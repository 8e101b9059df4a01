import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isIpv6 } from '../lib/ip.ts';
import { parseCertificate } from './pki.ts';

/** The IPv4 address that the node had at its last start, by its kubelet's certificate; undefined when there is none. */
export function certifiedAddress(dataDir: string): string | undefined {
  const file = join(dataDir, 'pki/kubelet.crt');
  if (!existsSync(file)) return undefined;
  const certificate = parseCertificate(file, readFileSync(file, 'utf8'));
  const first = /IP Address:([^,]+)/.exec(certificate.subjectAltName ?? '')?.[1];
  return isIpv6(first) ? undefined : first;
}
