// A node loads the code that cleans up after a backup only if one was interrupted.
import { namesIn } from '../../../kubelet/files.ts';
import { viewRecordsDirectory } from './view-paths.ts';

export const interruptedBackupsOf = async (dataDir: string): Promise<typeof import('./leftovers.ts') | undefined> =>
  (await namesIn(viewRecordsDirectory(dataDir))).length === 0 ? undefined : import('./leftovers.ts');
