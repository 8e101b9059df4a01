import { join } from 'node:path';
import { decodeText, InputError } from '../../apimachinery/text-file.ts';
import type { FileKeySelector } from '../../apimachinery/types/core-v1.ts';
import { readBeneath } from '../pod-files/beneath.ts';

/** For all env files of a container together. Linux takes at most 128 KiB for one variable. */
const maxBytes = 1024 * 1024;

/**
 * The variables of a file that a container wrote for others: `NAME='value'`, where a value may go over several lines, between
 * blank lines and comments. What is not quoted is an error, so that nobody relies on how a shell would have read it.
 */
export function parseEnvFile(text: string, file: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  const space = /[ \t]*(?:#[^\n]*)?(?:\n|$)/y;
  const variable = /[ \t]*([^=\s]+)=(?:'([^']*)'|(?=[ \t]))(?:[ \t]+(?:#[^\n]*)?)?(?:\n|$)/y;
  for (let at = 0; at < text.length;) {
    space.lastIndex = variable.lastIndex = at;
    if (space.test(text)) {
      at = space.lastIndex;
      continue;
    }
    const found = variable.exec(text);
    if (found === null)
      throw new InputError(
        file,
        text.slice(0, at).split('\n').length,
        "invalid environment variable format: write NAME='value'",
      );
    const [, name = '', value = ''] = found;
    if (!variables.has(name)) variables.set(name, value);
    at = variable.lastIndex;
  }
  return variables;
}

/** Returns the value that a `fileKeyRef` means; undefined when it is optional and not there. */
export type EnvFileReader = (selector: FileKeySelector) => Promise<string | undefined>;

/** A reader for one start of a container, which reads each file once. `volumePath`: of a volume, on the host. */
export function envFileReader(volumePath: (volume: string) => string | undefined): EnvFileReader {
  const files = new Map<string, ReadonlyMap<string, string>>();
  let remainingBytes = maxBytes;
  async function read(
    root: string,
    path: string,
    isOptional: boolean,
  ): Promise<ReadonlyMap<string, string> | undefined> {
    try {
      const content = await readBeneath(root, path, remainingBytes);
      remainingBytes -= content.length;
      return parseEnvFile(decodeText(content, path), path);
    } catch (cause) {
      if (cause instanceof InputError) throw new Error(`couldn't parse env file: ${cause.message}`);
      const { code } = cause as NodeJS.ErrnoException;
      if (isOptional && code === 'ENOENT') return undefined;
      const isLarge = code === 'EFBIG';
      const limit = isLarge ? `: with ${JSON.stringify(path)}, the container's env files have more than 1 MiB` : '';
      throw new Error(`couldn't parse env file${limit}`, { cause });
    }
  }
  return async ({ volumeName, path, key, optional }) => {
    const root = volumePath(volumeName);
    if (root === undefined)
      throw new Error(`cannot find the volume ${JSON.stringify(volumeName)} referenced by FileKeyRef`);
    const file = join(root, path);
    const variables = files.get(file) ?? (await read(root, path, optional === true));
    if (variables === undefined) return undefined;
    files.set(file, variables);
    const value = variables.get(key);
    if (value !== undefined) return value;
    if (optional === true) return undefined;
    throw new Error(`environment variable key ${JSON.stringify(key)} not found in file ${JSON.stringify(file)}`);
  };
}
