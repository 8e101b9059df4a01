import { componentsCondition, failingDiskReason } from '../../../daemon/apimachinery/balsa/component-report.ts';
import { findCondition, isPodActive, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import { controlPlaneLabel } from '../../../daemon/apimachinery/node-roles.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../../../daemon/apimachinery/types/policy-v1.ts';
import { poddisruptionbudgets, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { levelOfNodeProblem } from '../../../daemon/health/rules/levels.ts';
import { nodeProblems, readinessWord } from '../../../daemon/health/rules/node-conditions.ts';
import { flappingOf } from '../../../daemon/health/rules/node-warnings.ts';
import { isSilentOrNotReady } from '../../../daemon/health/rules/pod-trouble.ts';
import { isMissed, isOffOnPurpose } from '../../../daemon/health/rules/workloads.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { isSilent } from '../../../daemon/node-loss/rules/node-loss.ts';
import { outlooksOn, outOfServiceTaint, silenceOf } from '../../losses/lost-node.ts';
import { type Cause, isFault, rated, type Step } from '../explanation.ts';
import { uncordonCommand } from '../remedies.ts';
import { allOf, type Check } from '../walk.ts';
import { age, count, editCommand, shortName, some } from '../words.ts';
import { checkNodeComponents } from './components.ts';
import { withLargestVolumes } from './largest-volumes.ts';
import { followPods } from './pod.ts';

/** The wording of a node's problem. Default: its type and message. */
type Words = (node: Node) => Partial<Cause> & Pick<Cause, 'id' | 'summary'>;

const onThatNode = (next: string): Step => ({ next: `${next}on that node, run`, command: 'balsactl doctor' });
const pressure =
  (summary: string, step: Step): Words =>
  () => ({ id: 'NodePressure', summary, ...step });

const notReady: Words = (node) => {
  const reports = findCondition(node.status?.conditions, 'Ready')?.status === 'False' && !isSilent(node);
  const step = onThatNode(reports ? '' : 'check that the machine is up, runs balsad and reaches a server; ');
  return {
    id: 'NodeNotReady',
    summary: `the node ${reports ? 'reports that it is not ready' : silenceOf(node)}`,
    ...step,
  };
};

const words: Readonly<Record<string, Words>> = {
  NotReady: notReady,
  HeartbeatLost: notReady,
  [outOfServiceTaint.key]: ({ metadata }) => ({
    id: 'NodeProblem',
    summary: `the node has the taint ${outOfServiceTaint.key}`,
    next: `run kubectl taint node ${metadata.name} ${outOfServiceTaint.key}- once the node is Ready again`,
  }),
  MemoryPressure: pressure('the node is short of memory (MemoryPressure), and evicts pods', {
    next: 'find the pods that use more than they request',
    command: 'balsactl top pods -A',
  }),
  DiskPressure: pressure('the node is short of disk space (DiskPressure): it evicts pods and takes no new ones', {
    next: 'free disk space on the node, or restart it with lower thresholds in --eviction-hard',
  }),
  PIDPressure: pressure('the node is short of process ids (PIDPressure): it evicts pods and takes no new ones', {
    next: 'find the program that leaks processes or threads',
  }),
  NetworkUnavailable: pressure(
    "the node's pod network is not set up (NetworkUnavailable)",
    onThatNode('check the CNI plugin; '),
  ),
  PodNetworkDegraded: () => ({
    id: 'PodNetworkDegraded',
    summary: 'pod traffic to or from this node is lost',
    next: "let the quoted traffic pass between the nodes, also in the cloud's security groups; to check the host's firewall, run on each node concerned",
    command: 'balsactl doctor',
  }),
  Cordoned: (node) => ({
    id: 'Cordoned',
    summary: 'the node is cordoned, and takes no new pods',
    evidence: [],
    next: 'when its maintenance is over, uncordon it',
    command: uncordonCommand(node.metadata.name ?? ''),
  }),
  TooManyPods: () => ({
    id: 'NodeProblem',
    summary: 'the node is full',
    next: 'raise its --max-pods, or add a node',
  }),
  PodRangeFull: () => ({
    id: 'NodeProblem',
    summary: 'the node has no address left for a pod',
    next: 'move pods to other nodes, and lower its --max-pods to the number of addresses',
  }),
};

/** Such a disk is not short of space, and the component `disks` reports it. */
const isFailingDisk = (type: string, node: Node): boolean =>
  type === 'DiskPressure' && findCondition(node.status?.conditions, type)?.reason === failingDiskReason;

const problems: Check<Node> = (node, walk) => {
  const { facts, start } = walk;
  const name = node.metadata.name ?? '';
  const isAskedOrDrained = node === start || node.spec?.unschedulable;
  const bound = isAskedOrDrained ? facts.list(pods, { nodeName: name, quiet: true }) : undefined;
  // The store misses a server, even a drained one.
  const isAgent = node.metadata.labels?.[controlPlaneLabel] === undefined;
  const isIntended = isAgent && isSilentOrNotReady(node) && isOffOnPurpose(node, bound?.filter(isMissed));
  return nodeProblems(node, bound)
    .filter(({ type }) => type !== componentsCondition && !isFailingDisk(type, node))
    .map((problem) => {
      const { type, message, since } = problem;
      const finding: Cause = {
        id: 'NodeProblem',
        level: levelOfNodeProblem(problem, isIntended),
        summary: `the node has the ${type.includes('/') ? 'taint' : 'condition'} ${type}`,
        evidence: [since ? `for ${age(since, facts)}${message && `: ${message}`}` : message],
        ...own(words, type)?.(node),
      };
      return type === 'DiskPressure' ? withLargestVolumes(finding, name, facts) : finding;
    });
};

const isExhausted = ({ status }: PodDisruptionBudget): boolean =>
  status?.disruptionsAllowed === 0 && Boolean(status.expectedPods);

const budgetFigures = ({ status }: PodDisruptionBudget): string =>
  `it needs ${count(status?.desiredHealthy ?? 0, 'healthy pod')}, and has ${status?.currentHealthy} of ${status?.expectedPods}`;

/** A drain cordons its node first; on any other node, a budget blocks nothing. */
const blockedDrain: Check<Node> = (node, walk) => {
  if (!node.spec?.unschedulable) return undefined;
  const evictable = walk.facts
    .list(pods, { nodeName: node.metadata.name })
    ?.filter((pod) => isPodActive(pod) && isPodReady(pod) && controllerOf(pod)?.kind !== 'DaemonSet');
  if (!evictable?.length) return undefined;
  return walk.facts
    .list(poddisruptionbudgets)
    ?.filter(isExhausted)
    .flatMap((budget): Cause[] => {
      const { namespace, name } = budget.metadata;
      const labels = labelSelectorMatcher(budget.spec?.selector);
      const held = evictable.filter(
        ({ metadata }) => metadata.namespace === namespace && labels.matches(metadata.labels),
      );
      if (held.length === 0) return [];
      const blocked: Cause = {
        ...rated('DisruptionBudget'),
        summary: `PodDisruptionBudget ${namespace}/${name} blocks a drain: ${some(held.map(shortName))} may not be evicted`,
        evidence: [budgetFigures(budget)],
        next: 'get more of its pods ready on other nodes, or relax the budget',
        command: editCommand(budget),
      };
      return [blocked, ...walk.follow(budget).filter(isFault)];
    });
};

const failover: Check<Node> = (node, { facts, start }) => {
  if (node !== start || !facts.thorough || !isSilent(node)) return undefined;
  return outlooksOn(node, facts).map(({ pods, message, next }) => ({
    ...rated('Failover/outlook'),
    summary: `pod ${some(pods)}: ${message}`,
    next,
  }));
};

const flapping: Check<Node> = (node, { facts }) =>
  flappingOf(node, facts.now).map(({ level, cause }) => ({
    id: 'NodeProblem',
    level,
    summary: cause,
    ...onThatNode('check its cable, Wi-Fi and power supply; '),
  }));

export const checkNode = allOf(problems, flapping, failover, checkNodeComponents, blockedDrain);

export const nodeState = (node: Node): string => readinessWord(nodeProblems(node));

export const checkBudget: Check<PodDisruptionBudget> = (budget, walk) => {
  if (!isExhausted(budget)) return undefined;
  const labels = labelSelectorMatcher(budget.spec?.selector);
  const covered = walk.facts.list(pods, { namespace: budget.metadata.namespace, labels }) ?? [];
  return [
    ...followPods(covered.filter(isPodActive), walk).filter(isFault),
    {
      ...rated('DisruptionBudget/withoutDrain'),
      summary: 'it allows no eviction, and so would block a drain',
      evidence: [budgetFigures(budget)],
    },
  ];
};
