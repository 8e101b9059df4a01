// One server's answer to `balsactl status`.
import {
  type Member,
  type Node as NodeReply,
  type Plugins,
  type Silence,
  type StatusRequest,
  type StatusResponse,
  StoreStatus,
  type UnhealthyPod,
  type UnhealthyWorkload,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError, isApiError } from '../apimachinery/api-error.ts';
import { componentReportOf, componentsCondition } from '../apimachinery/balsa/component-report.ts';
import { settingOverridesAnnotation } from '../apimachinery/balsa/setting-overrides.ts';
import { isPodReady, isPodTerminal } from '../apimachinery/conditions.ts';
import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import { statusesOf } from '../apimachinery/pod-containers.ts';
import { apiVersionOf, type KubernetesObject, type ObjectList } from '../apimachinery/resource.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import * as resources from '../apimachinery/types/resources.ts';
import { resourcePath } from '../client/resource-path.ts';
import { type ClusterStore, isExternal } from '../external-etcd/cluster-store.ts';
import { within } from '../lib/bounded-wait.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import { inTurns } from '../lib/in-turns.ts';
import { flatMapInTimeSlices } from '../lib/time-slices.ts';
import { isSilent } from '../node-loss/rules/node-loss.ts';
import { failingChecks } from '../rpc/readiness.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import { readDiskFailureNote } from '../store/disk-failure-note.ts';
import type { StoreFault } from '../store/store.ts';
import { type Judgement, judgeObjects, type ListSource } from './judge.ts';
import { podsByNode } from './pods-by-node.ts';
import type { Problem } from './problem.ts';
import { objectRules } from './rules/index.ts';
import { nodeProblems } from './rules/node-conditions.ts';
import { hasCompleted, hasFailed } from './rules/pod-trouble.ts';
import { routeRules } from './rules/routes.ts';
import { podRule, workloadRules } from './rules/workloads.ts';
import { readSilences } from './stored-silences.ts';

/** The answer names this many unhealthy pods or workloads, then counts. */
const unhealthyShown = 20;
/** A page is parsed in one turn of the event loop. */
const pageSize = 250;
/** As long as a container's termination message. Users and nodes can write longer ones. */
const clip = (message = ''): string => message.slice(0, 4096);

/** `isAsked`: the caller gets this node's components from the node itself, and so more recent ones. */
function nodeReply(node: Node, pods: readonly Pod[], isAsked: boolean): NodeReply {
  const problems = nodeProblems(node, pods)
    .filter(({ type }) => !isAsked || type !== componentsCondition)
    .map(({ type, isFault, message }) => ({ type, isFault, message }));
  const notReady = problems.find(({ type }) => type === 'NotReady');
  const faults = problems.filter(({ isFault }) => isFault).map(({ message }) => message);
  const report = isSilent(node) ? undefined : componentReportOf(node);
  const overrides = node.metadata.annotations?.[settingOverridesAnnotation];
  return {
    name: node.metadata.name ?? '',
    ready: notReady === undefined && !isSilent(node),
    podsReady: isSilent(node) ? 0 : pods.filter(isPodReady).length,
    reason: notReady?.message ?? faults.join('; '),
    problems,
    componentReport: report && { total: report.total, components: [...report.components] },
    internalIp: clip(internalIpsOf(node)[0]),
    version: clip(node.status?.nodeInfo?.kubeletVersion),
    settingOverrides: overrides && clip(overrides),
    unschedulable: node.spec?.unschedulable ?? false,
    createdUnixSeconds: BigInt(Math.floor(Date.parse(node.metadata.creationTimestamp ?? '') / 1000) || 0),
  };
}

/** Most pods are ready, and little else matters about those: whole, tens of thousands would fill the heap. */
function relevantPartOf(pod: Pod): Pod {
  const isNotable =
    statusesOf(pod).some(({ restartCount }) => restartCount > 0) ||
    pod.status?.conditions?.some(({ type, status }) => type.includes('balsa.io/') && status === 'True');
  if (!isPodReady(pod) || isPodTerminal(pod) || isNotable) return pod;
  const { name, namespace, creationTimestamp, deletionTimestamp, ownerReferences } = pod.metadata;
  return {
    kind: 'Pod',
    metadata: { name, namespace, creationTimestamp, deletionTimestamp, ownerReferences },
    spec: { nodeName: pod.spec.nodeName, hostNetwork: pod.spec.hostNetwork, containers: [] },
    status: { phase: pod.status?.phase, podIP: pod.status?.podIP, conditions: onlyReady },
  };
}

const onlyReady = [{ type: 'Ready', status: 'True' }];

/** Lists with the caller's rights. Nodes and pods decide whether the caller may see the status at all. */
export const listAs =
  (caller: RestCaller, { withoutWorkloads }: StatusRequest): ListSource =>
  async (source) => {
    const { kind, fieldSelector, keep = (item) => (kind === 'Pod' ? relevantPartOf(item as Pod) : item) } = source;
    const items: KubernetesObject[] = [];
    let next: string | undefined;
    try {
      do {
        const query = { limit: String(withoutWorkloads ? 1 : pageSize), continue: next, fieldSelector };
        const { value } = await caller.json<ObjectList<KubernetesObject>>({
          method: 'GET',
          path: resourcePath(source, {}),
          query,
        });
        if (withoutWorkloads) return [];
        items.push(...value.items.map((item) => keep({ ...item, apiVersion: apiVersionOf(source), kind })));
        next = value.metadata.continue;
      } while (next);
    } catch (error) {
      const code = isApiError(error) ? error.code : undefined;
      if (code === 404) return [];
      if (code !== 403 || kind === 'Node' || kind === 'Pod') throw error;
      return undefined;
    }
    return items;
  };

/** Returns the store's status, or why it does not answer within 2 s: a status must come even without a quorum. */
async function storeStatus(running: ClusterStore): Promise<Pick<StatusResponse, 'store' | 'members'>> {
  const { store } = running;
  const read = Promise.all([store.status(), store.members()]);
  const answer = await within(2000, read, { ref: false }).catch((error: unknown) => error as Error);
  if (answer === undefined || answer instanceof Error) {
    const errors = [answer?.message ?? 'the store does not answer'];
    const faults: StoreFault[] = ['NoAnswer'];
    return { store: StoreStatus.create({ errors, faults, isExternal: isExternal(running) }), members: [] };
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
      faults: isExternal(running) ? [] : (running.faults?.() ?? []),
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

/** A store that does not answer says so in its own errors, and nothing is silenced then. */
const silencesIn = async ({ store }: ClusterStore): Promise<Silence[]> =>
  (await within(2000, readSilences(store, Date.now()), { ref: false }).catch(() => undefined)) ?? [];

const withDiskFailures = ({ store }: ClusterStore, members: readonly Member[]): Promise<Member[]> =>
  Promise.all(
    members.map(async (member) => {
      // A store that refuses reads says so in its own errors.
      const diskFailure = await readDiskFailureNote(store, member.id).catch(() => undefined);
      return diskFailure === undefined ? member : { ...member, diskFailure };
    }),
  );

const rulesOfWorkloads = new Set([...workloadRules, ...routeRules].map(({ name }) => name));

function workloadRow({ object }: Problem, message: string): UnhealthyWorkload {
  return { namespace: object.namespace ?? '', kind: object.kind, name: object.name, message: clip(message) };
}

const podRow = ({ kind, object, quoted }: Problem, { metadata, spec }: Pod): UnhealthyPod => ({
  namespace: metadata.namespace ?? '',
  name: metadata.name ?? '',
  node: spec.nodeName ?? '',
  reason: kind,
  message: clip(quoted?.text),
  workload: `${object.kind}/${object.name}`,
});

/** Runs the rules, and makes the rows of the status's tables from what they find. */
async function judged(list: ListSource, pods: readonly Pod[], silences: readonly Silence[]) {
  const unhealthyPods: UnhealthyPod[] = [];
  const workloads = new Map<string, UnhealthyWorkload>();
  let podsReplaced = pods.filter((pod) => hasFailed(pod) && !hasCompleted(pod)).length;
  const addRow = (problem: Problem, object: KubernetesObject): void => {
    const { id, rule = '', cause, quoted } = problem;
    if (rulesOfWorkloads.has(rule)) workloads.set(id, workloadRow(problem, quoted?.text ?? cause));
    if (rule !== podRule.name) return;
    unhealthyPods.push(podRow(problem, object as Pod));
    if (hasFailed(object as Pod)) podsReplaced--;
  };
  const judgement = await judgeObjects(list, Date.now(), addRow, objectRules, silences);
  const shown = <Row extends { namespace: string }>(rows: Iterable<Row>): Row[] =>
    inTurns(rows, ({ namespace }) => namespace).slice(0, unhealthyShown);
  const tables = {
    unhealthyPods: shown(unhealthyPods),
    unhealthyPodsLeftOut: Math.max(0, unhealthyPods.length - unhealthyShown),
    unhealthyWorkloads: shown(workloads.values()),
    unhealthyWorkloadsLeftOut: Math.max(0, workloads.size - unhealthyShown),
    failingWorkloads: judgement.problems
      .filter(({ rule = '' }) => rule === podRule.name || rulesOfWorkloads.has(rule))
      .map((problem) => workloadRow(problem, problem.cause)),
    podsReplaced,
  };
  return { judgement, tables };
}

export interface Server {
  readonly store: ClusterStore;
  readonly version: string;
  readonly components: () => readonly ComponentStatus[];
  readonly plugins: () => Plugins;
  /** While it holds, a status needs no request to `/readyz`. */
  readonly isApiReady: () => boolean;
}

/**
 * The cluster at a glance, as far as the caller may see it. Throws ApiError when the caller may not list nodes or pods. While the API
 * cannot say who may, only system:masters get an answer.
 */
export async function serverStatus(
  { store, version, components, plugins, isApiReady }: Server,
  caller: RestCaller,
  request: StatusRequest,
  list: ListSource = listAs(caller, request),
): Promise<{ reply: StatusResponse; judgement: Judgement }> {
  const ofStore = await storeStatus(store);
  const isAdministrator = caller.identity.groups.includes('system:masters');
  const isDown = isExternal(store) ? ofStore.members.length === 0 : ofStore.store?.leaderId === 0n;
  // The API may wait for a failing disk for longer than a caller who asks every server for its components.
  const hasFailingDisk =
    isAdministrator &&
    request.withoutWorkloads &&
    components().some(({ name, state }) => name === 'disks' && state === 'unhealthy');
  const storeProblem = store.problem();
  // A list would only time out.
  const obstacle = hasFailingDisk
    ? "this server's disk fails"
    : isDown
      ? isExternal(store)
        ? 'etcd does not answer'
        : 'the store has no leader'
      : storeProblem;
  const [nodeList, podList] = [resources.nodes, resources.pods].map((source) =>
    obstacle ? Promise.reject(apiError('ServiceUnavailable', obstacle)) : list(source),
  );
  const [lists, checks] = await Promise.all([
    Promise.allSettled([nodeList, podList]),
    hasFailingDisk || isApiReady()
      ? []
      : failingChecks(caller).catch((error: Error) => [{ name: 'readyz', reason: error.message }]),
  ]);
  const error: unknown = lists.find((one) => one.status === 'rejected')?.reason;
  if (error !== undefined && (!isAdministrator || isApiError(error, 'Unauthorized'))) throw error;

  const [nodes, pods] = lists.map((one) => (one.status === 'fulfilled' && one.value) || []) as [Node[], Pod[]];
  const listOnce: ListSource = (source) =>
    source === resources.nodes ? nodeList! : source === resources.pods ? podList! : list(source);
  // If neither nodes nor pods can be listed, the API fails as a whole, which is one problem.
  const isJudged = !request.withoutWorkloads && lists.some(({ status }) => status === 'fulfilled');
  const silences = hasFailingDisk || storeProblem !== undefined ? [] : await silencesIn(store);
  const { judgement, tables } = await judged(isJudged ? listOnce : async () => undefined, pods, silences);
  const podsOf = await podsByNode(pods);
  const silent = new Set(nodes.filter(isSilent).map(({ metadata }) => metadata.name));
  const isAsked = ({ metadata }: Node): boolean =>
    isAdministrator && ofStore.members.some(({ name }) => name === metadata.name);
  const reply = {
    version,
    ...ofStore,
    ...(isAdministrator && !isExternal(store) && { members: await withDiskFailures(store, ofStore.members) }),
    failingChecks: checks,
    components: isAdministrator ? [...components()] : [],
    plugins: isAdministrator ? plugins() : undefined,
    apiError: error === undefined ? '' : errorMessage(error),
    nodes: await flatMapInTimeSlices(nodes, (node) => [
      nodeReply(node, podsOf.get(node.metadata.name) ?? [], isAsked(node)),
    ]),
    ...tables,
    silences,
    podsTotal: pods.length,
    podsCompleted: pods.filter(hasCompleted).length,
    podsReady: pods.filter((pod) => isPodReady(pod) && !silent.has(pod.spec.nodeName)).length,
  };
  return { reply, judgement };
}
