import {
  Departure,
  type NodeObstacle,
  type NodeVolume,
  type RemoveNodeRequest,
  type RemoveNodeStep,
} from '../../../proto/generated/balsa/control/v1/nodes.ts';
import { apiError, isTooLate, unlessNotFound } from '../../apimachinery/api-error.ts';
import { adviceWithPeers, applicationWithPeers, lookupAmong } from '../../apimachinery/balsa/operators.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { dns1123Subdomain } from '../../apimachinery/name-syntax.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, statefulsets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { forceDeletePod, nodeIsGone } from '../../client/force-delete-pod.ts';
import { type ClusterStore, isExternal } from '../../external-etcd/cluster-store.ts';
import { errorMessage } from '../../lib/errors.ts';
import { pollUntil } from '../../lib/retry.ts';
import { isAgreedDown } from '../../node-loss/rules/node-loss.ts';
import { revokeCertificatesOf } from '../../pki/removed-nodes.ts';
import { isAdministrator, isNode } from '../../rpc/call-adapters.ts';
import type { Member } from '../../store/store.ts';
import { describeVolumes, replicationAtRemovalOf, volumesOn } from '../../volumes/entries/control-api/index.ts';
import { unacceptedLosses } from '../drain/confirm-departure.ts';
import { drain } from '../drain/drain.ts';
import { delaysCordon, describeObstacles, obstaclesToLeaving } from '../drain/node-obstacles.ts';
import { findOnlyImages, type NodeImageAccess } from '../drain/only-images.ts';
import { endMembership } from '../members.ts';
import { retryOnSlowStore } from '../store-retry.ts';
import { copyImages, fileLosses, imageLosses, repositoryLoss } from './removal-losses.ts';

export interface NodeRemoval {
  /** May do everything. */
  readonly client: ApiClient;
  readonly store: ClusterStore;
  /** Sends no client any more to the API server at an address. */
  readonly forgetServer: (address: string) => Promise<void>;
  /** The node that this server is. */
  readonly ownName: string;
  readonly fastFailover: boolean;
  readonly images: NodeImageAccess;
  readonly unsharedBackupDirectory: () => Promise<string | undefined>;
}

/** How often a Node object is looked for that its kubelet may have made again before it was refused. */
const checks = 5;
const obstaclePollMs = 1000;

const nodeObject = (client: ApiClient, name: string): Promise<Node | undefined> =>
  unlessNotFound(retryOnSlowStore(() => client.get(nodes, { name })));

/** Only administrators, and an agent about itself. A server leaves with its administrator's certificate. */
function admit(caller: Identity, node: string, isServer: boolean): void {
  if (isAdministrator(caller) || (isNode(caller, node) && !isServer)) return;
  throw apiError('Forbidden', `user ${JSON.stringify(caller.name)} cannot remove the node ${JSON.stringify(node)}`);
}

async function handLeadOn({ store }: NodeRemoval, member: Member): Promise<void> {
  // This server takes the lead, because it is the only remaining one that is known to run.
  if (isExternal(store)) return store.election.takeOverFrom(member.name);
  const { leader } = await store.store.status();
  if (leader !== member.id) return;
  const voters = (await store.store.members()).filter(({ id, isLearner, name }) => id !== leader && !isLearner && name);
  const heir = voters.find(({ id }) => id === store.memberId) ?? voters[0];
  if (heir === undefined) return;
  await store.moveLeader(heir.id);
  // A new leader refuses changes of membership until it has applied an entry of its own term. A read waits for that.
  await store.store.range({ key: Buffer.from('/') });
}

/** Twice, because an agent can renew its certificates until the first revocation is stored. */
async function revoke(client: ApiClient, name: string): Promise<void> {
  for (let round = 0; round < 2; round++) await retryOnSlowStore(() => revokeCertificatesOf(client, name));
}

/** By volume: the way out for those whose application may have newer data on other nodes than their backups have. */
async function adviceOnPeers(
  client: ApiClient,
  node: string,
  volumes: readonly NodeVolume[],
): Promise<[string, string][]> {
  const [{ items: allPods }, { items: sets }] = await Promise.all([client.list(pods), client.list(statefulsets)]);
  return volumes.flatMap(({ volume, namespace, claim }): [string, string][] => {
    const application = applicationWithPeers({ namespace, claim, node }, allPods, lookupAmong(sets));
    return application === undefined ? [] : [[volume, `For ${namespace}/${claim}: ${adviceWithPeers(application)}`]];
  });
}

function strandingRefusal(
  name: string,
  node: Node | undefined,
  volumes: readonly NodeVolume[],
  advice: ReadonlyMap<string, string>,
): Error {
  const rescue =
    node !== undefined && isNodeReady(node)
      ? `Move them: balsactl node drain ${name} --move-volumes`
      : `Restore their backups on another node: balsactl volume restore --from-node ${name} --to <node>`;
  const text = `${name} has the only copy of these volumes: ${describeVolumes(volumes)}`;
  // A replicated volume's other copy is usually newer than its last backup.
  const wayFor = ({ volume, claim }: NodeVolume): string =>
    claim === '' ? 'Bind a new claim to a volume that has none, if you need its data' : (advice.get(volume) ?? rescue);
  const ways = new Set(volumes.map(wayFor));
  return apiError('BadRequest', `${text}. ${[...ways].join('. ')}. Or leave them on its disk: add --leave-volumes`);
}

const obstaclesToRemoval = (removal: NodeRemoval, name: string): Promise<NodeObstacle[]> =>
  retryOnSlowStore(() => obstaclesToLeaving(removal, name, Departure.REMOVAL));

function refuseIfNeeded(name: string, obstacles: readonly NodeObstacle[]): void {
  const lasting = obstacles.filter(delaysCordon);
  if (lasting.length === 0) return;
  const insist = lasting.some(({ reason }) => reason === 'Quorum') ? '' : ', or add --force to do without its copies';
  throw apiError(
    'BadRequest',
    `${name} was not removed: ${describeObstacles(lasting)}. Repeat the command later${insist}`,
  );
}

/** Nothing is changed before this wait ends, so a caller who gives up meanwhile keeps the node. */
async function* waitUntilNodeMayGo(
  removal: NodeRemoval,
  { node: name, drainSeconds }: RemoveNodeRequest,
  signal: AbortSignal,
): AsyncGenerator<RemoveNodeStep> {
  const first = await obstaclesToRemoval(removal, name);
  for (const { message } of first)
    yield { text: `${message}; the removal waits up to ${drainSeconds} s for that`, isWaiting: true, flag: '' };

  const last = await pollUntil((index) => (index === 0 ? first : obstaclesToRemoval(removal, name)), {
    intervalMs: obstaclePollMs,
    timeoutMs: drainSeconds * 1000,
    isDone: (found) => !found.some(delaysCordon),
    signal,
  });
  refuseIfNeeded(name, last);
}

const done = (text: string): RemoveNodeStep => ({ text, isWaiting: false, flag: '' });

/**
 * Copies the images that only the node has, and names what the cluster loses all the same. Returns false if the user has
 * to accept a loss first. The pods and files of a node that is down are out of reach already, so they are only named.
 */
async function* settleLosses(
  removal: NodeRemoval,
  { node: name, drainSeconds, stopsAtLosses, accepted }: RemoveNodeRequest,
  { node, isServer }: { readonly node: Node | undefined; readonly isServer: boolean },
  signal: AbortSignal,
): AsyncGenerator<RemoveNodeStep, boolean> {
  const { client, images } = removal;
  const only = node ? await retryOnSlowStore(() => findOnlyImages(client, images, node, signal)) : [];
  const ofImages = imageLosses(drainSeconds === 0 ? only : yield* copyImages(images, name, only, signal));

  const directory = isServer ? await removal.unsharedBackupDirectory() : undefined;
  const ofFiles = [...(await fileLosses(client, name, node)), ...(directory ? [repositoryLoss(directory)] : [])];

  const isDown = node !== undefined && !isNodeReady(node);
  const stopping = stopsAtLosses ? unacceptedLosses([...(isDown ? [] : ofFiles), ...ofImages], accepted) : [];
  for (const loss of [...ofFiles, ...ofImages])
    yield { text: loss.text, isWaiting: true, flag: stopping.includes(loss) ? loss.flag : '' };
  return stopping.length === 0;
}

/**
 * The pod garbage collector would wait for a minute, in case the Node comes back. A removed node cannot come back, and
 * its applications are down until their pods are gone. A pod that is not deleted here is left to the collector.
 */
async function* deletePodsOfDeadNode(client: ApiClient, name: string): AsyncGenerator<RemoveNodeStep> {
  const { items } = await retryOnSlowStore(() => client.list(pods, { fieldSelector: `spec.nodeName=${name}` }));
  for (const pod of items) {
    try {
      await forceDeletePod(client, pod, new Date(), nodeIsGone);
    } catch (error) {
      if (!isTooLate(error)) yield done(`pod ${keyOf(pod)} is not deleted yet: ${errorMessage(error)}`);
    }
  }
}

/** Takes a node out of the cluster for good, dead or alive; yields what has been done. `signal` ends only what comes before the first change. */
export async function* removeNode(
  removal: NodeRemoval,
  caller: Identity,
  request: RemoveNodeRequest,
  signal: AbortSignal,
): AsyncGenerator<RemoveNodeStep> {
  const { node: name, drainSeconds, refuseWithVolumes, force } = request;
  const { client, store, ownName } = removal;
  const node = await nodeObject(client, name);
  const members = await store.store.members();
  const member = members.find((candidate) => candidate.name === name);
  admit(caller, name, member !== undefined);
  if (node === undefined && member === undefined) {
    // After `kubectl delete node`, the machine still has its certificates.
    if (dns1123Subdomain(name).length === 0) await revoke(client, name);
    throw apiError('NotFound', `nodes ${JSON.stringify(name)} not found`);
  }
  if (member !== undefined && !members.some(({ id, isLearner }) => id !== member.id && !isLearner))
    throw apiError('BadRequest', `${name} is the only server: the cluster would end with it`);
  if (name === ownName) throw apiError('BadRequest', `${name} cannot remove itself: ask another server with --server`);

  // Nothing needs a node that is down already. A server that runs no pods has no Node to show that.
  const waits = !force && (node === undefined || isNodeReady(node));
  if (waits) yield* waitUntilNodeMayGo(removal, request, signal);

  const volumes = await retryOnSlowStore(() => volumesOn(client, name));
  const { advice, leftWithOneCopy } = await retryOnSlowStore(() => replicationAtRemovalOf(client, name));
  if (volumes.length > 0 && refuseWithVolumes) {
    const ofPeers = isNodeReady(node) ? [] : await retryOnSlowStore(() => adviceOnPeers(client, name, volumes));
    throw strandingRefusal(name, node, volumes, new Map([...ofPeers, ...advice]));
  }
  if (!(yield* settleLosses(removal, request, { node, isServer: member !== undefined }, signal))) return;

  if (leftWithOneCopy.length > 0)
    yield done(`these claims have one copy until another node has got a second: ${leftWithOneCopy.join(', ')}`);
  if (volumes.length > 0)
    yield done(`these volumes stay on its disk, and their pods cannot run elsewhere: ${describeVolumes(volumes)}`);
  if (node !== undefined && isNodeReady(node)) {
    // The drain would ask for the larger majority of a cluster that keeps this server.
    const forced = { node: name, seconds: drainSeconds, force: true };
    const { left, warnings } = await retryOnSlowStore(() => drain(removal, forced));
    for (const text of warnings) yield done(text);
    yield done(left.length === 0 ? 'its pods have left it' : `pods left behind: ${left.join(', ')}`);
    // Another node may have failed during the drain.
    if (waits) refuseIfNeeded(name, await obstaclesToRemoval(removal, name));
  }
  if (member !== undefined) {
    await retryOnSlowStore(() => handLeadOn(removal, member));
    await endMembership(removal, member);
    yield done(
      isExternal(store)
        ? 'it is no longer a server; its client certificate for etcd is yours to revoke'
        : 'it is no longer a member of the store',
    );
  }
  await revoke(client, name);
  yield done('its certificates are refused');
  // Read anew, because the node may have returned. The pods of a node that is only not Ready may still run.
  const lastSeen = await nodeObject(client, name);
  const isGone = await pollUntil(async () => (await nodeObject(client, name)) === undefined, {
    intervalMs: 200,
    maxAttempts: checks + 1,
    onPending: () => unlessNotFound(retryOnSlowStore(() => client.delete(nodes, { name }))),
  });
  yield done(
    isGone
      ? 'its Node object is deleted'
      : `its Node object is still there: see its finalizers with kubectl get node ${name} -o yaml`,
  );
  if (lastSeen !== undefined && isAgreedDown(lastSeen)) yield* deletePodsOfDeadNode(client, name);
}
