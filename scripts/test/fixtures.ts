// tap removes a `t.testdir()` before it runs the teardowns that were registered later, while their servers still write there.
// So tap is told to keep the directories, and they are removed when the test's process has ended.
import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';

/** The variables with which tap keeps its directories, below its working directory. */
export const keepFixtures = { TAP_SAVE_FIXTURE: '1', TAP_CWD: undefined };

/** Removes the directories of the tests in `script`, and none of another file's, which may be running. */
export async function removeFixtures(root: string, script: string): Promise<void> {
  const fixtures = join(root, '.tap/fixtures');
  if (!existsSync(fixtures)) return;
  const path = relative(root, resolve(root, script));
  // tap's name for the file's directory. Those of subtests add to it.
  const own = `${dirname(path)} ${basename(path)}`.replace(/[^\w.-]+/g, '-');
  for (const name of readdirSync(fixtures).filter((name) => name === own || name.startsWith(`${own}-`))) {
    const directory = join(fixtures, name);
    try {
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    } catch (error) {
      console.error(`${directory} is left behind: ${String(error)}`);
    }
  }
}
