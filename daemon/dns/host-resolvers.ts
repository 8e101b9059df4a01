import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { readTextFile } from '../apimachinery/text-file.ts';
import { errorMessage } from '../lib/errors.ts';

/** Milliseconds between two looks at the file. */
const checkIntervalMs = 5000;

/**
 * The host's resolvers from resolv.conf, read again when the file changes. `own`: addresses where this very server answers, which
 * would make a loop. Throws if `chosen` is given and missing.
 */
export function hostResolvers(own: readonly string[], chosen?: string): () => readonly string[] {
  const file = chosen ?? '/etc/resolv.conf';
  let resolvers: readonly string[] = [];
  let checkedAt = Number.NEGATIVE_INFINITY;
  let modified = -1;
  return () => {
    if (performance.now() - checkedAt < checkIntervalMs) return resolvers;
    try {
      const { mtimeMs } = statSync(file);
      if (mtimeMs !== modified) {
        resolvers = parseResolvers(chosen === undefined ? readFileSync(file, 'utf8') : readTextFile(file), own);
        modified = mtimeMs;
      }
    } catch (error) {
      if (chosen !== undefined) throw new Error(`--resolv-conf: ${errorMessage(error)}`, { cause: error });
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      // A host without resolvers: names outside the cluster cannot be answered.
      resolvers = [];
      modified = -1;
    }
    checkedAt = performance.now();
    return resolvers;
  };
}

export function parseResolvers(text: string, own: readonly string[]): string[] {
  return text
    .split('\n')
    .map((line) => /^\s*nameserver\s+([^\s#;]+)/.exec(line)?.[1])
    .filter((address): address is string => address !== undefined && isIP(address.split('%')[0] ?? '') !== 0)
    .filter((address) => !own.includes(address));
}
