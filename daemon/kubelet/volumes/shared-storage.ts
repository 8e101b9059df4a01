// A node that reaches no server cannot know whether its pod was replaced on another node. If that node can mount the
// pod's ReadWriteOnce volume too, starting a container here would give the volume a second writer.
import type { NodeSelectorTerm, PersistentVolume, Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { mountOf } from '../../host/mount-table.ts';
import { within } from '../../lib/bounded-wait.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { directoryOf } from '../../local-path/rules/volume.ts';
import type { ClaimedVolume } from './claimed-volume.ts';

const serverTimeoutMs = 10_000;
const sharedFileSystems =
  /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|vboxsf|gfs2|ocfs2|lustre|beegfs|gpfs|fuse\.(glusterfs|ceph-fuse|sshfs|juicefs|mfs|seaweedfs|rclone|s3fs))$/;

export interface SharedStorageOptions {
  readonly client: Pick<ApiClient, 'get'>;
  readonly nodeName: string;
  /** Set while `client` answers from the checkpoint. */
  readonly offline?: object | undefined;
}

async function fileSystemTypeOf(path: string): Promise<string | undefined> {
  const real = await isolatedFiles(path).realpath(path).catch(ifMissing(path));
  return (await mountOf(real))?.type;
}

/** The one node that a term selects, if any. Some provisioners put the node's name into a label of their own. */
function selectedNode({ matchExpressions = [], matchFields = [] }: NodeSelectorTerm, nodeName: string) {
  const requirement = [...matchExpressions, ...matchFields].find(
    ({ key, operator, values = [] }) =>
      operator === 'In' && values.length === 1 && (key === 'kubernetes.io/hostname' || values[0] === nodeName),
  );
  return requirement?.values?.[0];
}

/** Why other nodes can mount the volume. Undefined if only this node can. */
export async function whyShared(
  volume: PersistentVolume,
  nodeName: string,
  typeOf = fileSystemTypeOf,
): Promise<string | undefined> {
  if (volume.spec.nfs !== undefined) return 'it is on nfs';

  const terms = volume.spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const selected = new Set(terms.map((term) => selectedNode(term, nodeName)));
  if (selected.size !== 1 || selected.has(undefined)) return 'no nodeAffinity ties it to this node alone';

  // Node affinity is not enough on a share: a restore gives a local-path volume to another node, at the same path.
  const directory = directoryOf(volume);
  const type = directory === undefined ? undefined : await typeOf(directory);
  return sharedFileSystems.test(type ?? '') ? `it is on ${type}` : undefined;
}

async function confirmPod({ client, offline }: SharedStorageOptions, pod: Pod): Promise<void> {
  if (offline !== undefined) throw new Error('the node runs from its checkpoint');

  const { namespace = '', name = '', uid } = pod.metadata;
  const current = await within(serverTimeoutMs, client.get(pods, { namespace, name }));
  if (current === undefined) throw new Error('no server answers');
  if (current.metadata.uid !== uid) throw new Error('the pod was replaced');
}

/** Rejects if the claim allows one writer, other nodes can mount its volume, and no server confirms the pod. */
export async function confirmSoleWriter(
  options: SharedStorageOptions,
  pod: Pod,
  { claim, persistent }: ClaimedVolume,
): Promise<void> {
  const modes = claim.spec?.accessModes ?? [];
  const mode = modes.find((one) => one.startsWith('ReadWriteOnce'));
  if (mode === undefined || modes.includes('ReadWriteMany')) return;

  const shared = await whyShared(persistent, options.nodeName);
  if (shared === undefined) return;

  await confirmPod(options, pod).catch((cause: unknown) => {
    throw new Error(
      `other nodes can mount the volume of the ${mode} claim ${claim.metadata.name} (${shared}), ` +
        `so the pod waits until a server confirms that it was not moved: ${errorMessage(cause)}`,
      { cause },
    );
  });
}
