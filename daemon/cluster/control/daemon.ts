import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  Certificate,
  DaemonLogsRequest,
  DaemonLogsResponse,
} from '../../../proto/generated/balsa/control/v1/control.ts';
import { recentLines } from '../../lib/recent-log-lines.ts';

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

/** Lines a slow reader may be behind before the oldest of them are left out: memory is the daemon's, not the reader's. */
const mostBehind = 10_000;

export async function* daemonLogs(
  { follow, tailLines }: DaemonLogsRequest,
  signal: AbortSignal,
): AsyncIterable<DaemonLogsResponse> {
  let waiting = [...recentLines.last(tailLines)];
  let wake = (): void => {};
  const unfollow = follow
    ? recentLines.follow((line) => {
        if (waiting.length < mostBehind) waiting.push(line);
        wake();
      })
    : () => {};
  signal.addEventListener('abort', () => wake());
  try {
    while (!signal.aborted) {
      const lines = waiting;
      waiting = [];
      if (lines.length > 0) yield { lines: Buffer.from(lines.join('')) };
      if (!follow) return;
      if (waiting.length > 0) continue;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  } finally {
    unfollow();
  }
}
