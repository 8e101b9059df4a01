// Chooses among a repository's backups, which are listed newest first.
import { type Backup, shortId } from '../../daemon/restic/backups.ts';
import { formatAge, formatColumns } from '../output/columns.ts';

export const ageOf = ({ time }: Pick<Backup, 'time'>): string => formatAge((Date.now() - time.getTime()) / 1000);

export const formatSnapshots = (snapshots: readonly Backup[]): string =>
  formatColumns(
    ['id', 'age', 'server', 'cluster'],
    snapshots.map((one) => [shortId(one), ageOf(one), one.node ?? '', one.cluster ?? '']),
  );

const firstOfEach = (backups: readonly Backup[], keyOf: (backup: Backup) => unknown): Backup[] =>
  [...new Map(backups.toReversed().map((backup) => [keyOf(backup), backup])).values()].sort(
    (a, b) => b.time.getTime() - a.time.getTime(),
  );

/** The newest snapshot of each cluster. A restored copy that has run beside the original counts as a cluster of its own. */
function candidatesIn(snapshots: readonly Backup[]): Backup[] {
  const clusters = firstOfEach(snapshots, ({ cluster }) => cluster);
  if (clusters.length !== 1) return clusters;
  const previous = snapshots.findIndex((one, index) => index > 0 && one.incarnation === snapshots[0]?.incarnation);
  return previous <= 1 ? clusters : firstOfEach(snapshots.slice(0, previous), ({ incarnation }) => incarnation);
}

/** `id` is the beginning of a snapshot's ID. Without it the newest is chosen, unless there is a doubt. */
export function chooseSnapshot(backups: readonly Backup[], id: string | undefined): Backup {
  const snapshots = backups.filter(({ kind }) => kind === 'cluster');
  if (snapshots.length === 0) throw new Error('the repository holds no snapshot of a cluster');
  const isNamed = id !== undefined && id !== 'latest';
  const candidates = isNamed ? snapshots.filter((one) => one.id.startsWith(id)) : candidatesIn(snapshots);
  const [chosen, second] = candidates;
  if (chosen === undefined) throw new Error(`the repository has no cluster snapshot ${id}: see balsactl snapshot list`);
  if (second === undefined) return chosen;
  const doubt = isNamed ? `several snapshots begin with ${id}` : 'several clusters write to this repository';
  throw new Error(`${doubt}: add the ID of one to the command\n${formatSnapshots(candidates).trimEnd()}`);
}

/**
 * The newest backup of each volume of the snapshot's cluster. Those of another incarnation count only from before this one began:
 * later ones may be a trial restore's.
 */
export function newestBackups(backups: readonly Backup[], snapshot: Backup): Backup[] {
  const ofCluster = backups.filter(({ cluster }) => cluster === snapshot.cluster);
  const isOwn = ({ incarnation }: Backup): boolean => incarnation === snapshot.incarnation;
  const began = (ofCluster.findLast(isOwn) ?? snapshot).time;
  const usable = ofCluster.filter((one) => one.kind === 'volume' && (isOwn(one) || one.time < began));
  return firstOfEach(usable, ({ volume }) => volume);
}
