// A file that deletes something must be listed with the request that allows it.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isProductSource, placeOf, usesIn } from './syntax.ts';

const page = 'docs/internals/deletions.md';

/** These match the name of a `Use`. */
const deletions = [
  // Files, and the wrappers that take any path or overwrite keys
  /^fs:(\*|(rm|rmdir|unlink|rename|f?truncate)(Sync)?)$|\.(rm|rmdir|unlink|rename|truncate)(Sync)?\(/,
  /:(remove(Tree|PodTree|Directory|Staging|State)|rename(Durably|Directory)|replaceState|emptyDirectory|writeSecretFile|writePair)$/,
  // Programs
  /(Program\(|\[)'(rm|mv|truncate|mkfs[.\w]*|forget|prune|uninstall)'/,
  // API objects. A Map's `delete` has one argument.
  /\.delete\(.*,|\.delete(Collection|Listed)\(|^\{method:'DELETE'|\.createSubresource\(.*'eviction'/,
  // Store keys, members, and files in buckets
  /\.delete(Range|Object)\(|^\{deleteRange:\}|\b(objects|membership|bucket|storage)\.remove\(/,
];

/** Returns the deleting files that the page lacks, and its entries that name no file. `files` are relative to `root`. */
export function deletionProblems(root: string, files: readonly string[]): string[] {
  const lastColumn = readFileSync(join(root, page), 'utf8').match(/\|[^|\n]*\|$/gm) ?? [];
  const listed = [...lastColumn.join().matchAll(/`([^`]+)`/g)].map(([, file = '']) => file);
  const problems = listed.filter((file) => !files.includes(file)).map((file) => `${page}: ${file} does not exist`);

  for (const file of files.filter((file) => isProductSource(file) && !listed.includes(file))) {
    const use = usesIn(root, file).find(({ name }) => deletions.some((deletion) => deletion.test(name)));
    if (use)
      problems.push(`${placeOf(root, file, use.span)}: list this deletion in ${page}, with the request that allows it`);
  }
  return problems;
}
