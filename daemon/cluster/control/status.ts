import type {
  Member,
  Node as NodeReply,
  Plugins,
  StatusRequest,
  StatusResponse,
  UnhealthyWorkload,
} from '../../../proto/generated/balsa/control/v1/control.ts';
import { type ApiError, apiError, isApiError } from '../../apimachinery/api-error.ts';
import { componentReportOf, componentsCondition } from '../../apimachinery/balsa/component-report.ts';
import { isSilent } from '../../apimachinery/balsa/node-loss.ts';
import { nodeProblems } from '../../apimachinery/balsa/node-problems.ts';
import { routeJudge, routeKinds } from '../../apimachinery/balsa/route-health.ts';
import { settingOverridesAnnotation } from '../../apimachinery/balsa/setting-overrides.ts';
import {
  failingWorkloads,
  judgeWorkloads,
  type Workload,
  workloadResources,
} from '../../apimachinery/balsa/workload-health.ts';
import { isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { KubernetesObject, ObjectList } from '../../apimachinery/resource.ts';
import type { Node, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { cronjobs } from '../../apimachinery/types/resources.ts';
import { isUnreadableError } from '../../apimachinery/unreadable-error.ts';
import { resourcePath } from '../../client/resource-path.ts';
import { within } from '../../lib/bounded-wait.ts';
import type { ComponentStatus } from '../../lib/components/component.ts';
import { flatMapInTimeSlices } from '../../lib/time-slices.ts';
import { type ClusterStore, isExternal } from '../cluster-store.ts';
import { readDiskFailureNote } from '../disk-failure-note.ts';
import { podsByNode } from '../pods-by-node.ts';
import { failingChecks } from './readiness.ts';
import type { RestCaller } from './rest-caller.ts';

/** The answer names this many unhealthy pods or workloads, then counts. */
const unhealthyShown = 20;
/** A page is parsed in one turn of the event loop. */
const pageSize = 250;

/** `isAsked`: the caller gets this node's components from the node itself, and so more recent ones. */
function nodeReply(node: Node, pods: readonly Pod[], isAsked: boolean): NodeReply {
  const problems = nodeProblems(node, pods).filter(({ type }) => !isAsked || type !== componentsCondition);
  const notReady = problems.find(({ type }) => type === 'NotReady');
  const faults = problems.filter(({ isFault }) => isFault).map(({ message }) => message);
  const report = isSilent(node) ? undefined : componentReportOf(node);
  return {
    name: node.metadata.name ?? '',
    ready: notReady === undefined && !isSilent(node),
    podsReady: isSilent(node) ? 0 : pods.filter(isPodReady).length,
    reason: notReady?.message ?? faults.join('; '),
    problems: problems.map(({ type, isFault, message }) => ({ type, isFault, message })),
    componentReport: report && { total: report.total, components: [...report.components] },
    internalIp: internalIpsOf(node)[0] ?? '',
    version: node.status?.nodeInfo?.kubeletVersion ?? '',
    settingOverrides: node.metadata.annotations?.[settingOverridesAnnotation],
    unschedulable: node.spec?.unschedulable ?? false,
    createdUnixSeconds: BigInt(Math.floor(Date.parse(node.metadata.creationTimestamp ?? '') / 1000) || 0),
  };
}

/** Most pods are ready, and little else matters about those: whole, tens of thousands would fill the heap. */
function relevantPartOf(pod: Pod): Pod {
  if (!isPodReady(pod) || isPodTerminal(pod)) return pod;
  const { name, namespace, creationTimestamp, deletionTimestamp, ownerReferences } = pod.metadata;
  return {
    metadata: { name, namespace, creationTimestamp, deletionTimestamp, ownerReferences },
    spec: { nodeName: pod.spec.nodeName, hostNetwork: pod.spec.hostNetwork, containers: [] },
    status: { phase: pod.status?.phase, podIP: pod.status?.podIP, conditions: onlyReady },
  };
}

const onlyReady = [{ type: 'Ready', status: 'True' }];

async function list<T extends KubernetesObject>(
  caller: RestCaller,
  path: string,
  { withoutWorkloads }: StatusRequest,
  keep: (item: T) => T = (item) => item,
): Promise<readonly T[]> {
  const items: T[] = [];
  let next: string | undefined;
  do {
    // Without workloads, a list of one still decides whether the caller may see the status.
    const query = { limit: String(withoutWorkloads ? 1 : pageSize), continue: next };
    const { value } = await caller.json<ObjectList<T>>({ method: 'GET', path, query });
    if (withoutWorkloads) return [];
    items.push(...value.items.map(keep));
    next = value.metadata.continue;
  } while (next);
  return items;
}

/** Returns the store's status, or why it does not answer within 2 s: a status must come even without a quorum. */
async function storeStatus(running: ClusterStore): Promise<Pick<StatusResponse, 'store' | 'members'>> {
  const { store } = running;
  const read = Promise.all([store.status(), store.members()]);
  const answer = await within(2000, read, { ref: false }).catch((error: unknown) => error as Error);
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

const withDiskFailures = ({ store }: ClusterStore, members: readonly Member[]): Promise<Member[]> =>
  Promise.all(
    members.map(async (member) => {
      // A store that refuses reads says so in its own errors.
      const diskFailure = await readDiskFailureNote(store, member.id).catch(() => undefined);
      return diskFailure === undefined ? member : { ...member, diskFailure };
    }),
  );

/** Undefined for a kind that is not installed, or that the caller may not list. */
async function listIfReadable<T extends KubernetesObject>(
  ...args: Parameters<typeof list<T>>
): Promise<readonly T[] | undefined> {
  try {
    return await list<T>(...args);
  } catch (error) {
    // The check storage-readable reports what cannot be read.
    if ((isApiError(error) && [403, 404].includes(error.code)) || isUnreadableError(error)) return undefined;
    throw error;
  }
}

async function objectsOf(caller: RestCaller, request: StatusRequest, kinds: readonly { kind: string; path: string }[]) {
  if (request.withoutWorkloads) return [];
  const lists = kinds.map(async ({ kind, path }) =>
    ((await listIfReadable<Workload>(caller, path, request)) ?? []).map((item) => ({ ...item, kind })),
  );
  return (await Promise.all(lists)).flat();
}

const workloadKinds = [...workloadResources, cronjobs].map((resource) => ({
  kind: resource.kind,
  path: resourcePath(resource, {}),
}));

async function brokenRoutes(
  caller: RestCaller,
  request: StatusRequest,
  controllers: readonly Workload[],
): Promise<UnhealthyWorkload[]> {
  const routes = await objectsOf(caller, request, routeKinds);
  if (routes.length === 0) return [];

  const [services, slices] = await Promise.all([
    listIfReadable<Service>(caller, '/api/v1/services', request),
    listIfReadable<EndpointSlice>(caller, '/apis/discovery.k8s.io/v1/endpointslices', request, (slice) => ({
      ...slice,
      endpoints: slice.endpoints?.slice(0, 1),
    })),
  ]);
  return services && slices ? flatMapInTimeSlices(routes, routeJudge(services, slices, Date.now(), controllers)) : [];
}

interface Listed {
  readonly nodes: readonly Node[];
  readonly pods: readonly Pod[];
  readonly controllers: readonly Workload[];
  readonly routes: readonly UnhealthyWorkload[];
}

const nothingListed: Listed = { nodes: [], pods: [], controllers: [], routes: [] };

/** Nodes, pods and their controllers, or why the API does not list them. */
async function workloads(caller: RestCaller, request: StatusRequest): Promise<Listed | ApiError> {
  try {
    const [nodes, pods, controllers] = await Promise.all([
      list<Node>(caller, '/api/v1/nodes', request),
      list<Pod>(caller, '/api/v1/pods', request, relevantPartOf),
      objectsOf(caller, request, workloadKinds),
    ]);
    return { nodes, pods, controllers, routes: await brokenRoutes(caller, request, controllers) };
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
  const isAdministrator = caller.identity.groups.includes('system:masters');
  // The API may wait for a failing disk for longer than a caller who asks every server for its components.
  const isBrief =
    isAdministrator &&
    request.withoutWorkloads &&
    components().some(({ name, state }) => name === 'disks' && state === 'unhealthy');
  const [listed, checks] = isBrief
    ? [apiError('ServiceUnavailable', "this server's disk fails"), []]
    : await Promise.all([
        // A list would only time out.
        isDown ? apiError('ServiceUnavailable', why) : workloads(caller, request),
        failingChecks(caller).catch((error: Error) => [{ name: 'readyz', reason: error.message }]),
      ]);
  if (isApiError(listed) && !isAdministrator) throw listed;
  const { nodes, pods, controllers, routes } = isApiError(listed) ? nothingListed : listed;
  const { unhealthyPods, podsReplaced, ...judged } = await judgeWorkloads(pods, controllers, Date.now());
  const unhealthyWorkloads = [...judged.unhealthyWorkloads, ...routes];
  const podsOf = await podsByNode(pods);
  const silent = new Set(nodes.filter(isSilent).map(({ metadata }) => metadata.name));
  const isAsked = ({ metadata }: Node): boolean =>
    isAdministrator && ofStore.members.some(({ name }) => name === metadata.name);
  return {
    version,
    ...ofStore,
    ...(isAdministrator && !isExternal(store) && { members: await withDiskFailures(store, ofStore.members) }),
    failingChecks: checks,
    components: isAdministrator ? [...components()] : [],
    plugins: isAdministrator ? plugins() : undefined,
    apiError: isApiError(listed) ? listed.message : '',
    nodes: await flatMapInTimeSlices(nodes, (node) => [
      nodeReply(node, podsOf.get(node.metadata.name) ?? [], isAsked(node)),
    ]),
    unhealthyPods: unhealthyPods.slice(0, unhealthyShown),
    unhealthyPodsLeftOut: Math.max(0, unhealthyPods.length - unhealthyShown),
    unhealthyWorkloads: unhealthyWorkloads.slice(0, unhealthyShown),
    unhealthyWorkloadsLeftOut: Math.max(0, unhealthyWorkloads.length - unhealthyShown),
    failingWorkloads: failingWorkloads(unhealthyPods, unhealthyWorkloads),
    podsReplaced,
    podsTotal: pods.length,
    podsReady: pods.filter((pod) => isPodReady(pod) && !silent.has(pod.spec.nodeName)).length,
  };
}
