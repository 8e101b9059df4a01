// An old disk image of a server that was the only one has a quorum by itself, and would serve as a second cluster.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '../../lib/logger.ts';
import { replaceFile } from '../../lib/replace-file.ts';

export const divergedAdvice =
  'this disk is from before the other servers joined, as after going back to an old disk image: run balsad rejoin <server> --token <token> here ' +
  '(if the others have no quorum, first balsad --cluster-reset on one of them). To give up their data instead, stop them and reset this server';

export class DivergedMemberError extends Error {
  override readonly name = 'DivergedMemberError';
}

const markerOf = (dataDir: string): string => join(dataDir, 'diverged');

/** Without the marker, each restart would serve old data until another member is heard. */
export function markDiverged(dataDir: string, logger: Logger): void {
  try {
    replaceFile(markerOf(dataDir), '', 0o600);
  } catch (err) {
    logger.error({ err }, 'cannot record that this store is outdated: do not start this server again');
  }
}

export function refuseDivergedMember(dataDir: string): void {
  if (existsSync(markerOf(dataDir))) throw new DivergedMemberError(divergedAdvice);
}
