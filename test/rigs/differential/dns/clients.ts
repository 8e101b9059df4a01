// The resolver libraries that pods use. Each lookup is a new client, which reads /etc/resolv.conf.
import { execFileSync, spawnSync } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from '../../../../scripts/lib/cache.ts';
import { condaEnvironment } from '../../../../scripts/lib/conda.ts';
import { installOnHost } from '../../../../scripts/lib/debian.ts';
import { bindCommand, tsigSecret } from './bind.ts';

/** Returns what a client makes of a name, as lines in any order. */
export type Client = (name: string) => string[] | Promise<string[]>;

function compiled(file: string, compiler: string, ...flags: string[]): Client {
  const source = join(import.meta.dirname, file);
  const directory = cached('dns-lookup', [compiler, readFileSync(source, 'utf8')], (draft) => {
    execFileSync(compiler, [...flags, '-o', join(draft, 'lookup'), source], {
      env: { ...process.env, CGO_ENABLED: '0' },
    });
  });
  return (name) => execFileSync(join(directory, 'lookup'), [name], { encoding: 'utf8' }).trim().split('\n');
}

/** Node.js uses c-ares without EDNS. Behind a CNAME, it reports a lack of records as an empty list. */
async function resolveInNode(name: string): Promise<string[]> {
  const resolver = new Resolver({ tries: 1 });
  const lookups = ['A', 'AAAA', 'TXT', 'MX', 'SRV'].map((type) =>
    resolver.resolve(name, type).then(
      (found) => [found].flat().map((one) => (typeof one === 'string' ? one : JSON.stringify(one))),
      (error: NodeJS.ErrnoException) => (error.code === 'ENODATA' ? [] : [`error: ${type} ${error.code}`]),
    ),
  );
  return (await Promise.all(lookups)).flat();
}

export function buildLibraries(): Record<string, Client> {
  const ahost = join(condaEnvironment(['c-ares=1.34']), 'bin/ahost');
  const cAres: Client = (name) => {
    const { stdout, stderr } = spawnSync(ahost, ['-t', 'u', name], { encoding: 'utf8' });
    // Each line begins with a name.
    return (stdout + stderr)
      .replace(/^\S+\s+/gm, '')
      .trim()
      .split('\n');
  };
  installOnHost(['gcc', 'musl-tools', 'golang-go']);
  return {
    glibc: compiled('lookup.c', 'gcc'),
    musl: compiled('lookup.c', 'musl-gcc', '-static'),
    Go: compiled('lookup.go', 'go', 'build'),
    'c-ares': cAres,
    // c-ares stops sending cookies after a response without one, such as the first on the search path.
    'c-ares, absolute': (name) => cAres(`${name}.`),
    'Node.js': resolveInNode,
  };
}

/** dig shows what the libraries hide: the code, the flags, the signatures, and its own complaints. */
export function buildDigs(): Record<string, Client> {
  const [loader, ...args] = bindCommand('usr/bin/dig');
  const dig =
    (...flags: string[]): Client =>
    (name) => {
      const shown = ['+noall', '+comments', '+answer', '+authority', '+nottlid', '+tries=1'];
      const { stdout } = spawnSync(loader, [...args, ...shown, ...flags, name], { encoding: 'utf8' });
      return stdout.match(/status: \w+|flags:[a-z ]*|^[^;\n].*|.*(?:warning|mismatch|verify|error to).*/gim) ?? [];
    };
  // The order matters: each would get the cached response of an earlier one if the cache took them for the same.
  return {
    'dig +cd': dig('+cd'),
    'dig +noadflag': dig('+noadflag'),
    dig: dig(),
    'dig +dnssec': dig('+dnssec'),
    'dig +noedns +tcp': dig('+noedns', '+tcp'),
    'dig with TSIG': dig('-y', `hmac-sha256:client:${tsigSecret}`),
  };
}
