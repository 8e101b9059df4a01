import type { Pod } from '../../../apimachinery/types/core-v1.ts';
import { isBelow } from '../../../host/mount-table.ts';
import type { PodWorkers } from './pod-workers.ts';

/** The pods of this node that have a directory, or a part of it, as a volume. */
export const podsUsingDirectory = (workers: Pick<PodWorkers, 'all'>, directory: string): Pod[] =>
  workers.all
    .filter(({ phase }) => phase === 'syncing' || phase === 'terminating')
    .filter(({ state }) =>
      [...(state.volumes?.values() ?? [])].some(({ path, source = path }) => isBelow(source, directory)),
    )
    .map(({ state }) => state.pod);
