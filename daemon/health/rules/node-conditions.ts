// Lists everything that is wrong with a node or keeps pods away from it, for `status`, `why`, the console and the metric.

import { componentReportOf, componentsCondition, failuresIn } from '../../apimachinery/balsa/component-report.ts';
import { duplicateConditionType } from '../../apimachinery/balsa/duplicate-node.ts';
import { oldReleaseTaint } from '../../apimachinery/balsa/old-release.ts';
import { brokenPathsCondition } from '../../apimachinery/balsa/pod-network.ts';
import { findCondition, isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Node, NodeCondition, Pod } from '../../apimachinery/types/core-v1.ts';
import { isIpv6 } from '../../lib/ip.ts';
import { own } from '../../lib/own-keys.ts';
import { nodeLossCondition } from '../../node-loss/rules/node-loss.ts';

export interface NodeProblem {
  /** `NotReady`, `Cordoned`, `TooManyPods`, `PodRangeFull`, the type of a condition, or the key of a taint. */
  readonly type: string;
  /** False if the state was requested, like a cordon, or may be harmless. It is then only reported. */
  readonly isFault: boolean;
  readonly message: string;
  readonly since?: string | null | undefined;
}

/** The conditions that are faults while they are true, each with the taint that follows from it. */
const faultyConditions: Readonly<Record<string, string | null>> = {
  MemoryPressure: 'node.kubernetes.io/memory-pressure',
  DiskPressure: 'node.kubernetes.io/disk-pressure',
  PIDPressure: 'node.kubernetes.io/pid-pressure',
  NetworkUnavailable: 'node.kubernetes.io/network-unavailable',
  [duplicateConditionType]: null,
  [nodeLossCondition]: null,
  [brokenPathsCondition.type]: null,
};

/** Whether Balsa itself words the message of a problem of this type. */
export const isOwnCondition = (type: string): boolean =>
  Object.hasOwn(faultyConditions, type) || ['PodRangeFull', uninitializedTaint, oldReleaseTaint].includes(type);

/** The conditions of node-problem-detector, and those named like them. */
const detectedProblem = /^(KernelDeadlock|Read[oO]nlyFilesystem|Frequent.+|Corrupt.+)$|(Problem|Unhealthy|Pressure)$/;
/** Other programs' conditions that are good while they are true. */
const goodCondition = /(Ready|Healthy|Available)$|^EtcdIsVoter$/;

function ofCondition({ type, status, reason, message, lastTransitionTime: since }: NodeCondition): NodeProblem[] {
  if (type === 'Ready' || type === componentsCondition) return [];
  if (status !== (goodCondition.test(type) ? 'False' : 'True')) return [];
  const isFault = Object.hasOwn(faultyConditions, type) || detectedProblem.test(type);
  return [{ type, isFault, message: message || reason || `${type} is ${status}`, since }];
}

function ofComponents(node: Node): NodeProblem[] {
  const names = failuresIn(componentReportOf(node)).map(({ name }) => name);
  if (names.length === 0) return [];
  const since = findCondition(node.status?.conditions, componentsCondition)?.lastTransitionTime;
  return [{ type: componentsCondition, isFault: true, message: `failing components: ${names.join(', ')}`, since }];
}

const uninitializedTaint = 'node.cloudprovider.kubernetes.io/uninitialized';

/** Kubernetes' own taints, unless they only repeat a condition. A taint follows its condition within moments. */
function ofTaints({ spec }: Node, found: readonly NodeProblem[]): NodeProblem[] {
  const repeated = found.flatMap(({ type }) =>
    type === 'NotReady'
      ? ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable']
      : own(faultyConditions, type),
  );
  if (spec?.unschedulable) repeated.push('node.kubernetes.io/unschedulable');
  return (spec?.taints ?? [])
    .filter(({ key, effect }) => /^node\.(cloudprovider\.)?kubernetes\.io\//.test(key) && effect !== 'PreferNoSchedule')
    .filter(({ key }, index, all) => !repeated.includes(key) && all.findIndex((one) => one.key === key) === index)
    .map(({ key, effect, timeAdded }) => ({
      type: key,
      isFault: key === uninitializedTaint,
      message: `the taint ${key}:${effect} keeps pods away${key === uninitializedTaint ? ' until a cloud controller manager removes it' : ''}`,
      since: timeAdded,
    }));
}

/** The network, the gateway and the broadcast address. */
const reservedAddresses = 3;

/** The problems that only the node's pods show. */
export function capacityProblems(node: Node, pods: readonly Pod[]): NodeProblem[] {
  const live = pods.filter((pod) => !isPodTerminal(pod));
  const problems: NodeProblem[] = [];
  const limit = Number(node.status?.allocatable?.['pods']);
  if (live.length >= limit)
    problems.push({ type: 'TooManyPods', isFault: false, message: `it has reached its limit of ${limit} pods` });
  const range = node.spec?.podCIDRs?.find((cidr) => !isIpv6(cidr));
  const addresses = 2 ** (32 - Number(range?.split('/')[1])) - reservedAddresses;
  const wanting = live.filter(({ spec }) => !spec.hostNetwork);
  // Another CNI network may have ranges of its own: the pods' addresses show that.
  if (wanting.length >= addresses && wanting.filter(({ status }) => status?.podIP).length === addresses)
    problems.push({
      type: 'PodRangeFull',
      isFault: wanting.length > addresses,
      message: `its pod range ${range} has ${addresses} addresses, for ${wanting.length} pods`,
    });
  return problems;
}

/** A node can write any number of conditions, and the API checks neither their types nor their messages. */
const maxProblems = 20;
const maxTypeLength = 128;
const maxMessageLength = 1000;

const bounded = ({ type, message, ...problem }: NodeProblem): NodeProblem => ({
  ...problem,
  type: type.slice(0, maxTypeLength).replace(/[^!-~]/g, '?'),
  message: message.slice(0, maxMessageLength),
});

/** Returns faults first. `pods`: those bound to the node, if they are known. */
export function nodeProblems(node: Node, pods?: readonly Pod[]): NodeProblem[] {
  const conditions = node.status?.conditions ?? [];
  const ready = findCondition(conditions, 'Ready');
  const found: NodeProblem[] = [];
  if (ready?.status !== 'True') {
    const message = ready?.message || ready?.reason || 'no status yet';
    found.push({ type: 'NotReady', isFault: true, message, since: ready?.lastTransitionTime });
  }
  // The conditions of a node that has stopped reporting are out of date, and are ignored.
  if (ready?.status !== 'Unknown') found.push(...conditions.flatMap(ofCondition), ...ofComponents(node));
  if (node.spec?.taints?.some(({ key }) => key === oldReleaseTaint)) {
    const message = 'its balsad is too old for the servers, so it gets no new pods: upgrade it';
    found.push({ type: oldReleaseTaint, isFault: true, message });
  }
  if (node.spec?.unschedulable) found.push({ type: 'Cordoned', isFault: false, message: 'it is cordoned' });
  found.push(...ofTaints(node, found), ...(pods === undefined ? [] : capacityProblems(node, pods)));
  return found
    .sort((a, b) => Number(b.isFault) - Number(a.isFault))
    .slice(0, maxProblems)
    .map(bounded);
}

/** `NotAnswering` covers the time in which a silent node's Ready condition is still true. */
export function readinessWord(problems: readonly Pick<NodeProblem, 'type'>[]): string {
  if (problems.some(({ type }) => type === 'NotReady')) return 'NotReady';
  return problems.some(({ type }) => type === nodeLossCondition) ? 'NotAnswering' : 'Ready';
}
