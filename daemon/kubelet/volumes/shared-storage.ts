// A node without a server cannot know whether a pod was replaced on another node meanwhile. If that node can mount the
// pod's volume too, starting a container here would give the volume a second writer. So these wait for a server:
//
// - The start of a pod from the checkpoint, unless the leader had found that it may run twice, as one of several replicas
//   may. Kubernetes starts no pod without its API.
// - Every start of a container on a ReadWriteOnce claim, whose owner has asked for one writer.
import { isApiError } from '../../apimachinery/api-error.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { PersistentVolume, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { isSharedFileSystem, mountOf } from '../../host/mount-table.ts';
import { isExportedOverNfs } from '../../host/nfs-exports.ts';
import { within } from '../../lib/bounded-wait.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../lib/logger.ts';
import { fastFailoverChoiceOf } from '../../node-loss/rules/fast-failover-annotation.ts';
import { isMarkedToRunTwice } from '../../node-loss/rules/may-run-twice-condition.ts';
import { directoryOf } from '../../volumes/directories/rules/volume.ts';
import { isStatic } from '../static-pods/static-mark.ts';
import type { ClaimedVolume } from './claimed-volume.ts';

const serverTimeoutMs = 10_000;
const cacheTimeoutMs = 1000;

export interface SharedStorageOptions {
  readonly client: Pick<ApiClient, 'get'>;
  /** Its informer of Nodes shows what the node last knew, also without a server. */
  readonly networkClient?: ApiClient | undefined;
  readonly nodeName: string;
  /** Set while `client` answers from the checkpoint. */
  readonly offline?: object | undefined;
  readonly logger: Logger;
}

export interface WrittenVolume {
  readonly volume: Volume;
  readonly claimed: ClaimedVolume | undefined;
  /** Whether the pod has a sandbox, so that this is a container's start and not the pod's. */
  readonly isRunning: boolean;
}

export interface HostDirectory {
  readonly fileSystem: string | undefined;
  /** Whether this host's NFS server exports it. */
  readonly isExported: boolean;
}

async function examineDirectory(path: string): Promise<HostDirectory> {
  const real = await isolatedFiles(path).realpath(path).catch(ifMissing(path));
  return { fileSystem: (await mountOf(real))?.type, isExported: await isExportedOverNfs(real) };
}

/** Some provisioners put the node's name into a label of their own. */
function isTiedTo(nodeName: string, { spec }: PersistentVolume): boolean {
  const terms = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const [{ matchExpressions = [], matchFields = [] } = {}] = terms;
  const namesOneNode = [...matchExpressions, ...matchFields].some(
    ({ key, operator, values = [] }) =>
      operator === 'In' && values.length === 1 && (key === 'kubernetes.io/hostname' || values[0] === nodeName),
  );
  return terms.length === 1 && namesOneNode;
}

/** Why other nodes can mount the volume. Undefined if only this node can. */
async function whyShared(
  nodeName: string,
  { volume, claimed }: WrittenVolume,
  examine: typeof examineDirectory,
): Promise<string | undefined> {
  const persistent = claimed?.persistent;
  if ((persistent?.spec ?? volume).nfs !== undefined) return 'it is on nfs';

  const directory = persistent === undefined ? volume.hostPath?.path : directoryOf(persistent);
  if (directory === undefined)
    return persistent && !isTiedTo(nodeName, persistent) ? 'no nodeAffinity ties it to this node alone' : undefined;

  // Node affinity is no protection on a share: a restore gives a local-path volume to another node, at the same path.
  const { fileSystem = '', isExported } = await examine(directory);
  if (isSharedFileSystem(fileSystem)) return `it is on ${fileSystem}`;

  const mayMove = persistent !== undefined && persistent.spec.nodeAffinity === undefined;
  return isExported && mayMove ? 'this host exports it' : undefined;
}

/** Whether the cluster had no other node when this one last saw it. */
async function wasOnlyNode({ networkClient, logger }: SharedStorageOptions): Promise<boolean> {
  if (networkClient === undefined) return false;
  const informers = createSharedInformers(networkClient, logger);
  const knownNodes = informers.informer(nodes);
  try {
    await within(cacheTimeoutMs, informers.start());
    return knownNodes.lister.list().length === 1;
  } finally {
    await informers.stop();
  }
}

/** Returns why the pod may have been replaced on another node. */
async function whyInDoubt(options: SharedStorageOptions, pod: Pod): Promise<string | undefined> {
  const { namespace = '', name = '', uid } = pod.metadata;
  let silence = 'the node runs from its checkpoint';
  if (options.offline === undefined)
    try {
      const current = await within(serverTimeoutMs, options.client.get(pods, { namespace, name }));
      if (current !== undefined) return current.metadata.uid === uid ? undefined : 'the pod was replaced';
      silence = 'no server answers';
    } catch (error) {
      if (isApiError(error, 'NotFound')) return 'the pod was deleted';
      silence = errorMessage(error);
    }
  return (await wasOnlyNode(options)) ? undefined : silence;
}

/** Rejects if the pod would write to a volume that its replacement may be using on another node. */
export async function requireNoOtherWriter(
  options: SharedStorageOptions,
  pod: Pod,
  written: WrittenVolume,
  examine = examineDirectory,
): Promise<void> {
  const { volume, claimed, isRunning } = written;
  const modes = claimed?.claim.spec?.accessModes ?? [];
  const allowsOneWriter = modes.some((mode) => mode.startsWith('ReadWriteOnce')) && !modes.includes('ReadWriteMany');
  const startsFromCheckpoint = options.offline !== undefined && !isRunning;
  if (!allowsOneWriter && (!startsFromCheckpoint || isMarkedToRunTwice(pod))) return;

  const isNeverMoved = isStatic(pod) || controllerOf(pod)?.kind === 'DaemonSet';
  const isWritten = writtenVolumesOf(pod.spec).some(({ name }) => name === volume.name);
  if (isNeverMoved || !isWritten || fastFailoverChoiceOf(pod) === true) return;

  const shared = await whyShared(options.nodeName, written, examine);
  const doubt = shared && (await whyInDoubt(options, pod));
  if (doubt)
    throw new Error(
      `other nodes can mount the volume ${volume.name} (${shared}), so the pod waits until a server confirms that it was not moved: ${doubt}`,
      // An error with a cause also goes to the log, which is all that a node without a server has.
      { cause: doubt },
    );
}
