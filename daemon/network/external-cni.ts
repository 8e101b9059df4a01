import { statSync } from 'node:fs';
import { link, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFileAsync } from '../lib/replace-file.ts';

const hasCode = (error: unknown, code: string): boolean => (error as NodeJS.ErrnoException).code === code;

/**
 * Copies the standard CNI plugins that `to` lacks: a network such as Flannel brings only its own. They are copies because an
 * installer would write through a link, and a container could not follow one. Returns the names of those it added.
 */
export async function provideCniPlugins(from: string, to: string): Promise<string[]> {
  await mkdir(to, { recursive: true });
  const present = new Set(await readdir(to));
  const added: string[] = [];
  for (const name of await readdir(from)) {
    if (present.has(name)) continue;
    const source = statSync(join(from, name), { throwIfNoEntry: false });
    if (!source?.isFile()) continue;
    const draft = join(to, `.${name}.balsa`);
    try {
      // A plugin that a power cut has left empty would never be copied again.
      await replaceFileAsync(draft, await readFile(join(from, name)), source.mode & 0o777, { sync: 'content' });
      // Unlike a rename, this does not replace what an installer has put there meanwhile.
      await link(draft, join(to, name));
      added.push(name);
    } catch (error) {
      if (!hasCode(error, 'EEXIST')) throw error;
    } finally {
      await rm(draft, { force: true });
    }
  }
  return added;
}
