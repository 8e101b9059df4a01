import { setTimeout as delay } from 'node:timers/promises';
import type {
  Node as NodeReply,
  Plugins,
  StatusRequest,
  StatusResponse,
  UnhealthyPod,
} from '../../../proto/generated/balsa/control/v1/control.ts';
import { type ApiError, apiError, isApiError } from '../../apimachinery/api-error.ts';
import { duplicateConditionOf } from '../../apimachinery/duplicate-node.ts';
import { wireguardFailureOf } from '../../apimachinery/network-encryption.ts';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import { brokenPathsOf } from '../../apimachinery/pod-network.ts';
import type { KubernetesObject, ObjectList } from '../../apimachinery/resource.ts';
import { settingOverridesAnnotation } from '../../apimachinery/setting-overrides.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import type { ComponentStatus } from '../../lib/components/component.ts';
import { type ClusterStore, isExternal } from '../cluster-store.ts';
import { failingChecks } from './readiness.ts';
import type { RestCaller } from './rest-caller.ts';

/** The answer names this many unhealthy pods, then counts. */
const unhealthyPodsShown = 20;
/** A pod may be starting this long before the cluster's status calls it unhealthy. */
const startingSeconds = 30;

function readyCondition(object: Node | Pod): { status: string; reason: string; message: string } {
  const found = (object.status?.conditions ?? []).find((condition) => condition.type === 'Ready');
  return { status: found?.status ?? 'Unknown', reason: found?.reason ?? '', message: found?.message ?? '' };
}

export function nodeReply(node: Node): NodeReply {
  const ready = readyCondition(node);
  return {
    name: node.metadata.name ?? '',
    ready: ready.status === 'True',
    reason:
      ready.status === 'True'
        ? ((duplicateConditionOf(node) ?? wireguardFailureOf(node) ?? brokenPathsOf(node))?.message ?? '')
        : ready.message || ready.reason || 'no status yet',
    internalIp: internalIpsOf(node)[0] ?? '',
    version: node.status?.nodeInfo?.kubeletVersion ?? '',
    settingOverrides: node.metadata.annotations?.[settingOverridesAnnotation],
    unschedulable: node.spec?.unschedulable ?? false,
    createdUnixSeconds: BigInt(Math.floor(Date.parse(node.metadata.creationTimestamp ?? '') / 1000) || 0),
  };
}

/** Why a pod that should be ready is not; undefined when all is well. */
function trouble(pod: Pod, now: number): UnhealthyPod | undefined {
  const status = pod.status;
  if (status?.phase === 'Succeeded' || readyCondition(pod).status === 'True') return undefined;
  const waiting = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
    .map((container) => container.state?.waiting ?? container.state?.terminated)
    .find(
      (state) =>
        state?.reason !== undefined && !['ContainerCreating', 'PodInitializing', 'Completed'].includes(state.reason),
    );
  const unscheduled = status?.conditions?.find(
    (condition) => condition.type === 'PodScheduled' && condition.status === 'False',
  );
  const age = (now - Date.parse(pod.metadata.creationTimestamp ?? '')) / 1000;
  if (waiting === undefined && unscheduled === undefined && status?.phase !== 'Failed' && age < startingSeconds)
    return undefined;
  return {
    namespace: pod.metadata.namespace ?? '',
    name: pod.metadata.name ?? '',
    node: pod.spec?.nodeName ?? '',
    reason:
      waiting?.reason ?? unscheduled?.reason ?? status?.reason ?? (status?.phase === 'Failed' ? 'Failed' : 'NotReady'),
    message: waiting?.message ?? unscheduled?.message ?? status?.message ?? readyCondition(pod).message,
  };
}

async function list<T extends KubernetesObject>(
  caller: RestCaller,
  path: string,
  { withoutWorkloads }: StatusRequest,
): Promise<readonly T[]> {
  // Without workloads, a list of one still decides whether the caller may see the status.
  const query = { limit: withoutWorkloads ? '1' : undefined };
  const { value } = await caller.json<ObjectList<T>>({ method: 'GET', path, query });
  return withoutWorkloads ? [] : value.items;
}

/** What the store says of itself, or why it does not answer within 2 s: a status must come even without a quorum. */
async function storeStatus(running: ClusterStore): Promise<Pick<StatusResponse, 'store' | 'members'>> {
  const { store } = running;
  const read = Promise.all([store.status(), store.members()]);
  const late = delay(2000, undefined, { ref: false }).then(() => undefined);
  const answer = await Promise.race([read, late]).catch((error: unknown) => error as Error);
  if (answer === undefined || answer instanceof Error) {
    const errors = [answer?.message ?? 'the store does not answer'];
    const none = {
      leaderId: 0n,
      memberId: 0n,
      revision: 0n,
      raftTerm: 0n,
      raftIndex: 0n,
      raftAppliedIndex: 0n,
      diskSize: 0n,
      diskSizeInUse: 0n,
    };
    return { store: { ...none, errors, isExternal: isExternal(running) }, members: [] };
  }
  const [status, members] = answer;
  return {
    store: {
      leaderId: status.leader,
      memberId: status.memberId,
      revision: BigInt(status.revision),
      raftTerm: BigInt(status.raftTerm),
      raftIndex: BigInt(status.raftIndex),
      raftAppliedIndex: BigInt(status.raftAppliedIndex),
      diskSize: BigInt(status.dbSize),
      diskSizeInUse: BigInt(status.dbSizeInUse),
      errors: [...status.errors],
      isExternal: isExternal(running),
    },
    members: members.map((member) => ({
      id: member.id,
      name: member.name,
      peerUrls: [...member.peerUrls],
      clientUrls: [...member.clientUrls],
      isLearner: member.isLearner,
      isLeader: member.id === status.leader,
    })),
  };
}

/** Nodes and pods, or why the API does not list them. */
async function workloads(
  caller: RestCaller,
  request: StatusRequest,
): Promise<{ nodes: readonly Node[]; pods: readonly Pod[] } | ApiError> {
  try {
    const [nodes, pods] = await Promise.all([
      list<Node>(caller, '/api/v1/nodes', request),
      list<Pod>(caller, '/api/v1/pods', request),
    ]);
    return { nodes, pods };
  } catch (error) {
    if (isApiError(error) && error.code !== 401 && error.code !== 403) return error;
    throw error;
  }
}

/**
 * The cluster at a glance, as far as the caller may see it. Throws ApiError when the caller may not list nodes or pods. While the API
 * cannot say who may, only system:masters get an answer.
 */
export async function clusterStatus(
  caller: RestCaller,
  request: StatusRequest,
  store: ClusterStore,
  version: string,
  components: () => readonly ComponentStatus[],
  plugins: () => Plugins,
): Promise<StatusResponse> {
  const ofStore = await storeStatus(store);
  const isDown = isExternal(store) ? ofStore.members.length === 0 : ofStore.store?.leaderId === 0n;
  const why = isExternal(store) ? 'etcd does not answer' : 'the store has no leader';
  const [listed, checks] = await Promise.all([
    // A list would only time out.
    isDown ? apiError('ServiceUnavailable', why) : workloads(caller, request),
    failingChecks(caller).catch((error: Error) => [{ name: 'readyz', reason: error.message }]),
  ]);
  const isAdministrator = caller.identity.groups.includes('system:masters');
  if (isApiError(listed) && !isAdministrator) throw listed;
  const { nodes, pods } = isApiError(listed) ? { nodes: [], pods: [] } : listed;
  const unhealthy = pods.map((pod) => trouble(pod, Date.now())).filter((pod) => pod !== undefined);
  return {
    version,
    ...ofStore,
    failingChecks: checks,
    components: isAdministrator ? [...components()] : [],
    plugins: isAdministrator ? plugins() : undefined,
    apiError: isApiError(listed) ? listed.message : '',
    nodes: nodes.map(nodeReply),
    unhealthyPods: unhealthy.slice(0, unhealthyPodsShown),
    unhealthyPodsLeftOut: Math.max(0, unhealthy.length - unhealthyPodsShown),
    podsTotal: pods.length,
    podsReady: pods.filter((pod) => readyCondition(pod).status === 'True').length,
  };
}
