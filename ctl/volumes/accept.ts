import { acceptOrderFor, isMissing, localPathOf, makeOrderAnnotation } from '../../daemon/apimachinery/local-path.ts';
import { type ControlClient, PatchRequest_Type } from '../../proto/generated/balsa/control/v1/control.ts';
import { patch } from '../objects/objects.ts';
import { type OutputFlags, tell } from '../output/output.ts';

import { listVolumes, notFound } from './volume-rows.ts';
import { waitForNode } from './wait-for-node.ts';

/** Orders the node to take what is at a missing volume's path, or else an empty directory, as the volume. */
export async function accept(client: ControlClient, name: string, seconds: number, flags: OutputFlags): Promise<void> {
  const volume = (await listVolumes(client)).find(({ metadata }) => metadata.name === name);
  const local = volume && localPathOf(volume);
  if (volume === undefined || local === undefined) return notFound(name);
  if (!isMissing(volume)) throw new Error(`${local.node} does not report ${name} as missing: nothing was changed`);
  const annotations = { [makeOrderAnnotation]: String(acceptOrderFor(volume)) };
  const change = { metadata: { resourceVersion: volume.metadata.resourceVersion, annotations } };
  const target = { resource: 'persistentvolumes', name, namespace: '' };
  await patch(client, target, { type: PatchRequest_Type.MERGE, patch: change });
  await waitForNode(client, local, seconds, 'accepted', (now) => !isMissing(now));
  tell(flags, `volume ${name} accepted as it is on ${local.node}`, { ...local });
}
