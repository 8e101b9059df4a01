import { execFile, execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { cacheDirectory, cached } from '../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';

const source = fileURLToPath(new URL('client.go', import.meta.url));

export interface ClientResult {
  readonly perSecond: number;
  readonly p99Ms: number;
}

export interface GoClient {
  /** Of client-go. */
  readonly version: string;
  /** `flags`: those of client.go, without the dash. */
  run(flags: Readonly<Record<string, string | number>>): Promise<ClientResult>;
}

/** Builds client.go with Debian 13's Go and client-go. Both are unpacked into the cache, where the program stays too. */
export function buildGoClient(): GoClient {
  const library = 'golang-k8s-client-go-dev';
  const debian = unpackPackages({ suite: 'trixie', packages: ['golang-1.24-go', library], withDependencies: true });
  const built = cached('bench-client', [debian, readFileSync(source, 'utf8')], (draft) => {
    console.error('balsa: compiling the Go client; the first time takes a few minutes');
    const GOROOT = join(debian, 'usr/lib/go-1.24');
    const GOPATH = join(debian, 'usr/share/gocode');
    const GOCACHE = join(cacheDirectory, 'go-build');
    execFileSync(join(GOROOT, 'bin/go'), ['build', '-o', join(draft, 'client'), source], {
      env: { ...process.env, GOROOT, GOPATH, GOCACHE, GO111MODULE: 'off', CGO_ENABLED: '0' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  });
  const archive = readdirSync(join(debian, '.debs')).find((name) => name.startsWith(`${library}_`));
  return {
    version: /_([\d.]+)/.exec(archive ?? '')?.[1] ?? 'unknown',
    async run(flags) {
      const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
      const { stdout } = await promisify(execFile)(join(built, 'client'), args, { timeout: 300_000 });
      return JSON.parse(stdout) as ClientResult;
    },
  };
}
