import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isStable } from './facts.ts';

/** The lines of a Go file without comments and alignment. None if the file does not exist. */
function codeOf(file: string): Set<string> {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return new Set(lines.map((line) => line.replace(/\s+/g, ' ').trim()).filter((line) => !/^(\/\/|$)/.test(line)));
}

/** The Go files that match `patterns` and whose code differs between two trees, with the numbers of lines that only one has. */
export function changedFiles(oldTree: string, newTree: string, patterns: readonly string[]): string[] {
  const files = new Set([oldTree, newTree].flatMap((cwd) => globSync([...patterns], { cwd })));
  return [...files]
    .filter((file) => isStable(file) && !file.endsWith('_test.go'))
    .sort()
    .flatMap((file) => {
      const before = codeOf(join(oldTree, file));
      const after = codeOf(join(newTree, file));
      const [added, removed] = [after.difference(before).size, before.difference(after).size];
      return added + removed === 0 ? [] : [`${file} +${added} -${removed}`];
    });
}
