import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  Certificate,
  DaemonLogsRequest,
  DaemonLogsResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { readRecentLines } from '../lib/recent-log-lines.ts';

/** `CN=a\nO=b` as one line. */
const oneLine = (name: string): string => name.replaceAll('\n', ', ');

/** Every certificate below a PKI directory, those that end first in front. */
export function certificatesIn(directory: string): readonly Certificate[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.crt'))
    .map((path) => {
      const certificate = new X509Certificate(readFileSync(join(directory, path)));
      return {
        name: path.slice(0, -'.crt'.length),
        subject: oneLine(certificate.subject),
        issuer: oneLine(certificate.issuer),
        expiresUnixSeconds: BigInt(Math.floor(Date.parse(certificate.validTo) / 1000)),
        isAuthority: certificate.ca,
      };
    })
    .sort((a, b) => Number(a.expiresUnixSeconds - b.expiresUnixSeconds) || (a.name < b.name ? -1 : 1));
}

export async function* daemonLogs(request: DaemonLogsRequest, signal: AbortSignal): AsyncIterable<DaemonLogsResponse> {
  for await (const lines of readRecentLines(request, signal)) yield { lines };
}
