// A node loads the code that cleans up after a backup only if one was interrupted.
import { namesIn } from '../../../../host/files.ts';
import { undoRecordsDirectory } from './paths.ts';

export const interruptedBackupsOf = async (dataDir: string): Promise<typeof import('./leftovers.ts') | undefined> =>
  (await namesIn(undoRecordsDirectory(dataDir))).length === 0 ? undefined : import('./leftovers.ts');
