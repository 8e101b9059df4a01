// Decides whether a replicated volume should change its primary. Safety never depends on this: the nodes decide by the record.
//
// The leader requests another primary only while both copies are current, the standby's node is up,
// and the pods could follow. A request ends with its cause, and the scheduler holds new pods
// meanwhile.
//
// 1. A `Failover` if the primary is lost (`whyPrimaryIsLost`), or if another volume of the same pod
//    has been taken over.
// 2. Otherwise a `Switch` if the primary's node shuts down, if it is cordoned and its pods stop, or
//    if a pod can run only on the standby's node.

import { findCondition } from '../../../apimachinery/conditions.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import { tolerates } from '../../../apimachinery/taints.ts';
import type { Node, PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { isAgreedDown, isSilent, reportsShutdown } from '../../../node-loss/rules/node-loss.ts';
import { whyPodCannotFollow } from '../../operations/rules/move-target.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import type { ClusterView } from '../rules/cluster-view.ts';
import { hasPeer } from '../rules/device-state.ts';
import { whyPodStaysBehind } from '../rules/following-pods.ts';
import { isNodeUp, isOutOfService } from '../rules/placement.ts';
import { peerOf, type Replication, replicationOf } from '../rules/record.ts';
import { reportOf } from '../rules/report.ts';
import { mayHaveInstalledFiles } from './repoint.ts';

export interface RequestFacts {
  readonly volume: PersistentVolume;
  readonly record: Replication;
  readonly view: ClusterView;
  /** The leader's own probe of the primary's machine. Undefined until the first has ended. */
  readonly doesPrimaryAnswer: boolean | undefined;
}

export interface RequestPlan {
  /** The request that the record should have. */
  readonly request?: Replication['request'];
  /** The reason for a new request. */
  readonly cause?: string;
  /** The pods on the primary are to stop now, because nothing else stops them before their host does. */
  readonly stopsPods?: true;
  /** Why a lost primary keeps the volume. */
  readonly obstacle?: string;
}

const cordonTaint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

const isTerminating = ({ metadata }: Pod): boolean => metadata.deletionTimestamp !== undefined;
const destinationOf = ({ request, primary }: Replication): string => request?.to ?? primary;

export const hasTwoCurrentCopies = ({ copies }: Replication): boolean =>
  copies.filter(({ state }) => state === 'Current').length === 2;

/** A primary that is alive, and reaches a server, ends this state within moments by outdating the standby. */
export function hasStandbyLostPrimary(volume: PersistentVolume, record: Replication): boolean {
  if (!hasTwoCurrentCopies(record)) return false;
  const { device } = reportOf(volume, peerOf(record, record.primary)!);
  return Boolean(device) && !hasPeer(device!);
}

function whyPrimaryIsLost({ volume, record, view, doesPrimaryAnswer }: RequestFacts): string | undefined {
  const node = view.node(record.primary);
  if (node === undefined) return 'was deleted';
  if (isOutOfService(node)) return 'is out of service';
  if (isAgreedDown(node)) return 'is unreachable';

  const hungCopies = record.copies.filter((copy) => reportOf(volume, copy).isDiskHung);
  if (hungCopies.length === 1 && hungCopies[0]?.node === record.primary) return 'has a disk that hangs';

  const hasStoppedReporting = findCondition(node.status?.conditions, 'Ready')?.status === 'Unknown';
  const pods = view.podsOf(volume);
  const isEvicted = pods.length > 0 && pods.every((pod) => isTerminating(pod) || !pod.spec.nodeName);
  if (hasStoppedReporting && isEvicted) return 'has stopped reporting, and the pods are being replaced';

  // The standby's word counts only together with something that the leader sees for itself.
  if (!hasStandbyLostPrimary(volume, record)) return undefined;
  if (isSilent(node)) return 'has lost the other copy, and renews no Lease';
  // A new leader lets its predecessor's request stand until it has probed.
  const answers = doesPrimaryAnswer ?? record.request?.type !== 'Failover';
  return answers ? undefined : 'answers neither the other copy nor the leader';
}

/** The pods on the primary decide. Without any, one waiting pod that could run on the standby is enough. */
function whyPodsStayBehind({ volume, record, view }: RequestFacts, standby: Node): string | undefined {
  const describe = (pod: Pod): string | undefined => {
    const reason = whyPodStaysBehind(pod, standby, view);
    return reason && `pod ${pod.metadata.name} could not follow to node ${keyOf(standby)}: ${reason}`;
  };
  const pods = view.podsOf(volume);
  const onPrimary = pods.filter(({ spec }) => spec.nodeName === record.primary);
  if (onPrimary.length > 0) return onPrimary.map(describe).find(Boolean);

  const reasons = pods.filter(({ spec }) => !spec.nodeName).map(describe);
  return reasons.every(Boolean) ? reasons[0] : undefined;
}

function recordsOf(pod: Pod, view: ClusterView): Replication[] {
  const records = view.volumesOf(pod).flatMap((volume) => replicationOf(volume) ?? []);
  return records.filter(({ copies }) => copies.length > 0);
}

/** The node on which all volumes of a waiting pod should meet. Each of them gets the same answer. */
function homeOf(pod: Pod, view: ClusterView): string | undefined {
  const records = recordsOf(pod, view);
  const candidates = new Set([
    ...records.map(({ primary }) => primary),
    ...records.flatMap(({ copies }) => copies.map(({ node }) => node)),
  ]);
  const surroundings = view.surroundings();
  return [...candidates].find((name) => {
    const node = view.node(name);
    if (node === undefined || !isNodeUp(node)) return false;
    if (node.spec?.unschedulable && !pod.spec.tolerations?.some((one) => tolerates(one, cordonTaint))) return false;
    return (whyPodStaysBehind(pod, node, view) ?? whyPodCannotFollow(pod, node, surroundings)) === undefined;
  });
}

function planSwitch(facts: RequestFacts, standby: Node): RequestPlan {
  const { volume, record, view } = facts;
  const to = keyOf(standby);
  const because = (cause: string): RequestPlan => ({ request: { type: 'Switch', to }, cause });
  const primary = view.node(record.primary)!;
  const staying = view.podsOf(volume).filter((pod) => !isTerminating(pod));
  const canLeave = !standby.spec?.unschedulable && whyPodsStayBehind(facts, standby) === undefined;
  if (canLeave && reportsShutdown(primary))
    return { ...because(`node ${record.primary} is shutting down`), stopsPods: true };

  if (staying.some(({ spec }) => spec.nodeName === record.primary)) return {};

  const stuck = staying.find((pod) => pod.spec.nodeName === to && whyPodStaysBehind(pod, primary, view));
  if (stuck !== undefined) return because(`pod ${stuck.metadata.name} cannot leave that node`);

  const waiting = staying.filter(({ spec }) => !spec.nodeName && !spec.schedulingGates?.length);
  const homes = waiting.map((pod) => homeOf(pod, view));
  if (homes.includes(record.primary)) return {};
  if (homes.includes(to)) return because(`pod ${waiting[homes.indexOf(to)]?.metadata.name} is to run there`);
  if (canLeave && primary.spec?.unschedulable) return because(`node ${record.primary} is cordoned`);
  return {};
}

export function planRequest(facts: RequestFacts): RequestPlan {
  const { volume, record, view } = facts;
  // A request for a failover keeps the primary from going on alone, so none may stand that the standby cannot meet.
  const standby = view.node(peerOf(record, record.primary)?.node ?? '');
  if (!hasTwoCurrentCopies(record) || standby === undefined || !isNodeUp(standby)) return {};

  const request = { type: 'Failover', to: keyOf(standby) } as const;
  const obstacle = mayHaveInstalledFiles(volume)
    ? 'its files are just being replaced'
    : whyPodsStayBehind(facts, standby);
  const loss = whyPrimaryIsLost(facts);
  if (loss !== undefined) {
    const cause = `node ${record.primary} ${loss}`;
    return obstacle === undefined ? { request, cause } : { obstacle: `${cause}, but ${obstacle}` };
  }

  // Such a pod's containers have been killed, but it keeps this volume in use, so a switch would wait for ever.
  const hasLostAnotherVolume = (pod: Pod): boolean =>
    pod.spec.nodeName === record.primary &&
    !isTerminating(pod) &&
    recordsOf(pod, view).some((other) => other.primary === request.to && destinationOf(other) === request.to);
  const torn = obstacle === undefined ? view.podsOf(volume).find(hasLostAnotherVolume) : undefined;
  if (torn !== undefined) return { request, cause: `another volume of pod ${torn.metadata.name} is there` };

  if ((operationOf(volume)?.type ?? 'Backup') === 'Backup') return planSwitch(facts, standby);
  // A move to the other copy writes and withdraws its own request.
  return record.request?.type === 'Switch' ? { request: record.request } : {};
}
