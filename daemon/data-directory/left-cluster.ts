import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeSecretFile } from '../lib/replace-file.ts';
import { removeCheckpoint } from './checkpoint-files.ts';

/**
 * With which a daemon ends that must not be started again before somebody has done something: EX_CONFIG of sysexits.h. balsad.service
 * names it, or systemd would try every two seconds for ever.
 */
export const doNotRestart = 78;

/** This node was removed from its cluster, or another machine has its place there. */
export class LeftClusterError extends Error {
  override readonly name = 'LeftClusterError';
}

/** The way back for a node whose identity is of no use any more. */
export const rejoinAdvice = 'run balsad rejoin <server> --token <token> on the node';

/** Under another name it is another node, without the pods and volumes of this one. */
export const renameAdvice =
  'start it under its old name and move its volumes away with balsactl node drain <node> --move-volumes; then run balsad leave and balsad --clean --keep-volumes on the node and join again';

/** The file that marks a removed node. Its first line is the time, and a second line may give the reason. */
const fileOf = (dataDir: string): string => join(dataDir, 'removed');

export const wasRemoved = (dataDir: string): boolean => existsSync(fileOf(dataDir));

/** Marks the data of a node that belongs to no cluster any more, so that it is not started by mistake. */
export function markRemoved(dataDir: string, why = ''): void {
  if (!wasRemoved(dataDir)) writeSecretFile(fileOf(dataDir), `${new Date().toISOString()}\n${why && `${why}\n`}`);
  removeCheckpoint(dataDir);
}

const inParentheses = (why: string): string => (why === '' ? '' : ` (${why})`);

/** Ends the daemon of a node that was removed: it can do nothing here any more. */
export function endRemoved(dataDir: string, why = ''): void {
  markRemoved(dataDir, why);
  process.stderr.write(
    `balsad: this node was removed from its cluster${inParentheses(why)}: to use it, ${rejoinAdvice}\n`,
  );
  process.kill(process.pid, 'SIGTERM');
}

/** Throws when this node was removed from its cluster. */
export function refuseRemoved(dataDir: string): void {
  if (!wasRemoved(dataDir)) return;
  const [since, why = ''] = readFileSync(fileOf(dataDir), 'utf8').trim().split('\n');
  throw new LeftClusterError(`this node left its cluster on ${since}${inParentheses(why)}: to use it, ${rejoinAdvice}`);
}
