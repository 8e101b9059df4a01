import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { leadsToReplica } from '../../directories/node/image.ts';
import { isAbsent } from '../../directories/node/is-absent.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import type { Job } from './job.ts';

/** For a job that reads the operation's source or target. If that volume is replicated, the job waits for its mount. */
export const onPrimary =
  (role: 'source' | 'target', job: Job): Job =>
  async (context) => {
    const { kubelet, operation, signal } = context;
    const name = operation[role].volume;
    // A clone's source is another volume. The job itself explains one that has gone.
    const volume =
      name === context.volume.metadata.name
        ? context.volume
        : await kubelet.client.get(persistentvolumes, { name }).catch((error: unknown) => {
            if (!isAbsent(error)) throw error;
          });
    if (volume === undefined || !isReplicated(volume)) return job(context);

    // On a node without DRBD the first copy stays an ordinary image, and a conversion back is the way out.
    if (operation.replicas === 1 && !(await leadsToReplica(operation[role].path, signal))) return job(context);

    const volumes = await kubelet.localPaths.replicatedVolumes();
    return volumes.runJob(volume, signal, (signal) => job({ ...context, signal }));
  };
