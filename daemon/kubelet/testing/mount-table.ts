import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type { Test } from 'tap';

/** Until the test ends, this process finds a share on the directory in its mount table. Nothing is mounted, so nothing can unmount it. */
export function pretendMounted(t: Test, directory: string): void {
  const { readFile } = fs.promises;
  const path = fs.realpathSync(directory).replaceAll(' ', '\\040');
  const install = (implementation: unknown): void => {
    Object.assign(fs.promises, { readFile: implementation });
    syncBuiltinESMExports();
  };
  install(async (...args: Parameters<typeof readFile>) => {
    const content = await readFile(...args);
    return args[0] === '/proc/self/mountinfo' ? `${content}9999 1 0:999 / ${path} rw - nfs server:/ rw\n` : content;
  });
  t.teardown(() => install(readFile));
}
