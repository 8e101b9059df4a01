import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { isMissing, localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ReplicationState } from '../../daemon/volumes/replication/rules/health.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { readUsages } from '../cluster/volume-usage.ts';
import { replicatedAmong } from '../volumes/replication.ts';
import { failureText } from './failure.ts';
import type { StreamHandler } from './http-server.ts';
import { poll, usageIntervalMs } from './list-streams.ts';
import { textIn } from './parameters.ts';
import { type Health, idOf, type Streams } from './protocol.ts';

type Message = Streams['volumes']['message'];

/** Returns the IDs of the volume and its claim. A Released volume names a claim that is gone, and perhaps recreated. */
function idsOf({ metadata, spec, status }: PersistentVolume): string[] {
  const { namespace = '', name = '' } = spec.claimRef ?? {};
  const claim = status?.phase === 'Bound' ? [idOf({ kind: 'PersistentVolumeClaim', namespace, name })] : [];
  return [idOf({ kind: 'PersistentVolume', namespace: '', name: metadata.name ?? '' }), ...claim];
}

const healthOf: Readonly<Record<ReplicationState, Health>> = {
  Protected: 'healthy',
  Syncing: 'progressing',
  Paused: 'progressing',
  Degraded: 'warning',
  Unknown: 'warning',
  Waiting: 'failing',
  Off: 'idle',
};

async function read(client: ControlClient, only: string): Promise<Message> {
  const all = await apiOf(client).items(resources.persistentvolumes);
  const wanted = all.flatMap((volume) => {
    const [local, ids] = [localPathOf(volume), idsOf(volume)];
    return local && (only === '' || ids.includes(only)) ? [{ ...local, ids, isThere: !isMissing(volume) }] : [];
  });

  const [{ of, problems }, replicated] = await Promise.all([readUsages(client, wanted), replicatedAmong(client, all)]);
  const replications = new Map(replicated.map((one) => [one.volume, { ...one, health: healthOf[one.state] }]));
  const volumes = wanted.flatMap((volume) => {
    const view = { ...(volume.isThere && of(volume)), replication: replications.get(volume.volume) };
    return volume.ids.map((id) => [id, view]);
  });
  return {
    volumes: Object.fromEntries(volumes),
    ...(problems.length > 0 && { error: problems.slice(0, 3).join('; ') }),
  };
}

/** Streams the disk usage and the copies of local-path volumes. The stream is separate, so that a hung node delays no object list. */
export const streamVolumes =
  (client: ControlClient): StreamHandler =>
  (socket, parameters, closed) =>
    poll(socket, usageIntervalMs, closed, () =>
      read(client, textIn(parameters, 'id')).catch(
        (error: unknown): Message => ({
          volumes: {},
          error: isForbidden(error) ? 'You may not read the usage of volumes.' : `No usage: ${failureText(error)}`,
        }),
      ),
    );
