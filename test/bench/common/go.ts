import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cacheDirectory, cached } from '../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';

export const clientGoPackage = 'golang-k8s-client-go-dev';

/** Returns the directory in the cache that has Debian 13's Go and client-go. */
export function goToolchain(): string {
  return unpackPackages({ suite: 'trixie', packages: ['golang-1.24-go', clientGoPackage], withDependencies: true });
}

/** Compiles `sources` into the cache, unless they are there already, and returns the program's path. */
export function buildGoProgram(name: string, sources: readonly string[]): string {
  const debian = goToolchain();
  const built = cached(`bench-${name}`, [debian, ...sources.map((path) => readFileSync(path, 'utf8'))], (draft) => {
    console.error(`balsa: compiling the Go program "${name}"; the first time takes a few minutes`);
    const GOROOT = join(debian, 'usr/lib/go-1.24');
    const GOPATH = join(debian, 'usr/share/gocode');
    const GOCACHE = join(cacheDirectory, 'go-build');
    execFileSync(join(GOROOT, 'bin/go'), ['build', '-o', join(draft, name), ...sources], {
      env: { ...process.env, GOROOT, GOPATH, GOCACHE, GO111MODULE: 'off', CGO_ENABLED: '0' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  });
  return join(built, name);
}

/** Returns `flags` as arguments of a Go program. */
export function goFlags(flags: Readonly<Record<string, string | number | boolean>>): string[] {
  return Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
}
