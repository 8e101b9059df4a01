import { renameSync, writeFileSync } from 'node:fs';
import files from 'node:fs/promises';
import type { IsolatedFiles } from '../../../../../daemon/lib/isolated-files/isolated-files.ts';

export * from '../../../../../daemon/lib/isolated-files/isolated-files.ts';

/** Has no child process, and syncs nothing. */
export const isolatedFiles = (): IsolatedFiles =>
  ({
    ...files,
    async sync() {},
    renameDurably: files.rename,
    async replaceFile(path: string, text: string, draft: string) {
      writeFileSync(draft, text);
      renameSync(draft, path);
    },
  }) as unknown as IsolatedFiles;
