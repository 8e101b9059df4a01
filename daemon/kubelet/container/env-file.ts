import { join } from 'node:path';
import type { FileKeySelector } from '../../apimachinery/types/core-v1.ts';
import { hasType, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';

/**
 * The variables of a file that a container wrote for others: `NAME='value'`, where a value may go over several lines, between
 * blank lines and comments. What is not quoted is an error, so that nobody relies on how a shell would have read it.
 */
export function parseEnvFile(text: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  const space = /[ \t]*(?:#[^\n]*)?(?:\n|$)/y;
  const variable = /[ \t]*([^=\s]+)=(?:'([^']*)'[ \t]*(?:#[^\n]*)?|(?=[ \t])[^\n]*)(?:\n|$)/y;
  for (let at = 0; at < text.length; ) {
    space.lastIndex = variable.lastIndex = at;
    if (space.test(text)) {
      at = space.lastIndex;
      continue;
    }
    const found = variable.exec(text);
    if (found === null)
      throw new Error(`invalid environment variable format at line ${text.slice(0, at).split('\n').length}`);
    const [, name = '', value = ''] = found;
    if (!variables.has(name)) variables.set(name, value);
    at = variable.lastIndex;
  }
  return variables;
}

/** The value that a `fileKeyRef` means; undefined when it is optional and not there. `volumePath`: of a volume, on the host. */
export async function envFileValue(
  { volumeName, path, key, optional }: FileKeySelector,
  volumePath: (volume: string) => string | undefined,
): Promise<string | undefined> {
  const root = volumePath(volumeName);
  if (root === undefined)
    throw new Error(`cannot find the volume ${JSON.stringify(volumeName)} referenced by FileKeyRef`);
  let variables: ReadonlyMap<string, string>;
  try {
    const files = isolatedFiles(root);
    const file = await files.realpath(join(root, path));
    // A container may have written a link to anything.
    if (!file.startsWith(`${await files.realpath(root)}/`)) throw new Error(`${path} leads out of the volume`);
    // Reading a FIFO would never end.
    if (!hasType(await files.stat(file), 'S_IFREG')) throw new Error(`${path} is not a regular file`);
    variables = parseEnvFile(await files.readFile(file, 'utf8'));
  } catch (cause) {
    throw new Error("couldn't parse env file", { cause });
  }
  const value = variables.get(key);
  if (value) return value;
  if (optional === true) return undefined;
  throw new Error(
    `environment variable key ${JSON.stringify(key)} not found in file ${JSON.stringify(join(root, path))}`,
  );
}
