import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from '../../../host/files.ts';
import { cniResultsDirectories } from '../../../lib/cni-results.ts';
import { ifMissing } from '../../../lib/errors.ts';

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Tears a sandbox down, even if a power cut has torn the results that the runtime's CNI library cached for it. Older versions of that
 * library fail on such a file for good, but do well without one.
 */
export async function despiteTornCniCache(
  id: string,
  tearDown: () => Promise<void>,
  directories = cniResultsDirectories,
): Promise<void> {
  try {
    await tearDown();
  } catch (error) {
    const torn: string[] = [];
    for (const directory of directories)
      for (const name of await namesIn(directory)) {
        const file = join(directory, name);
        if (name.includes(`-${id}-`) && !isJson(await readFile(file, 'utf8').catch(ifMissing('')))) torn.push(file);
      }
    if (torn.length === 0) throw error;
    for (const file of torn) await rm(file, { force: true });
    await tearDown();
  }
}
