import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildGoProgram, clientGoPackage, goFlags, goToolchain } from '../common/go.ts';

const source = join(import.meta.dirname, 'client.go');

export interface ClientResult {
  readonly perSecond: number;
  readonly p99Ms: number;
  /** The requests and the client's CPU time of the whole run, warm-up included. */
  readonly sent: number;
  readonly cpuMs: number;
}

export interface GoClient {
  /** Of client-go. */
  readonly version: string;
  /** `flags`: those of client.go, without the dash. */
  run(flags: Readonly<Record<string, string | number>>): Promise<ClientResult>;
}

export function buildGoClient(): GoClient {
  const program = buildGoProgram('client', [source]);
  const archive = readdirSync(join(goToolchain(), '.debs')).find((name) => name.startsWith(`${clientGoPackage}_`));
  return {
    version: /_([\d.]+)/.exec(archive ?? '')?.[1] ?? 'unknown',
    async run(flags) {
      const { stdout } = await promisify(execFile)(program, goFlags(flags), { timeout: 300_000 });
      return JSON.parse(stdout) as ClientResult;
    },
  };
}
