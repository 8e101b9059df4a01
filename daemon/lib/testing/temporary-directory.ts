import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Makes an empty directory, and removes it after the teardowns that the test registers later.
 * Unlike that of `t.testdir()`, its path is short enough for a socket, and is outside the checkout.
 */
export function temporaryDirectory(t: { teardown(remove: () => void): void }, parent = tmpdir()): string {
  const directory = mkdtempSync(join(parent, 'balsa-'));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}
