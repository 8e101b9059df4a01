// The one verdict on a replicated volume that balsactl, the console and the metrics show.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { shellWord } from '../../../lib/shell-quote.ts';
import {
  type CopyHealth,
  describeCopy,
  isCurrent,
  type NodeLookup,
  type ObservedCopy,
  observeCopy,
  obstacleText,
} from './copy-health.ts';
import { doCopiesDiffer, lastComparisonOf } from './differences.ts';
import { whyGrowthWaits } from './growth-obstacle.ts';
import { type MisplacedCopy, misplacedCopyOf } from './misplaced-copy.ts';
import { type FormerCopy, type Replication, replicationAnnotation, replicationOf } from './record.ts';
import { adviceIfReleased } from './released.ts';
import type { CopyReport } from './report.ts';
import { isDisputed } from './transitions.ts';
import {
  adviceForDifferences,
  adviceForKeptCopy,
  adviceToChoose,
  adviceWhileAwaiting,
  mayPass,
  repairStep,
} from './ways-out.ts';

export type ReplicationState =
  /** Both nodes answer, and confirm that their copies are connected and up to date. */
  | 'Protected'
  /** The volume works on one copy, while the other catches up. */
  | 'Syncing'
  /** The volume works, but may not survive the loss of a node. */
  | 'Degraded'
  /** Writes or pods wait for something that Balsa does by itself. */
  | 'Paused'
  /** The volume cannot be used until a node returns, or a user decides. */
  | 'Waiting'
  | 'Unknown'
  /** Only former copies are left of its replication. */
  | 'Off';

interface Verdict {
  readonly state: ReplicationState;
  readonly message: string;
  readonly next?: string;
}

export interface ReplicationHealth extends Verdict {
  /** The primary comes first, and former copies last. */
  readonly copies: readonly CopyHealth[];
  /** When the two copies were last compared. */
  readonly verifiedAt?: string;
  /** Balsa cannot end this state, and no node is likely to end it by coming back in a moment. */
  readonly needsDecision?: true;
  /** Why a growth of the volume waits for its standby. */
  readonly growth?: string;
}

interface Situation {
  readonly record: Replication;
  /** The claim's name and namespace, as arguments of a command. */
  readonly claim: string;
  readonly primary: ObservedCopy;
  readonly standby: ObservedCopy | undefined;
  readonly copies: readonly ObservedCopy[];
  readonly misplaced: MisplacedCopy | undefined;
}

type Rule = (situation: Situation) => Verdict | false | undefined;

const portAdvice = ({ port }: Replication): string =>
  `if this lasts, check that the two nodes reach each other on TCP port ${port}`;

const lastVerification = (copies: readonly ObservedCopy[]): CopyReport['verified'] =>
  lastComparisonOf(copies.map(({ report }) => report));

const disputed: Rule = ({ record, claim, copies }) =>
  isDisputed(record) && {
    state: 'Waiting',
    message: 'the cluster or a disk was restored, and they disagree about which copy is up to date',
    next: adviceToChoose(claim, copies),
  };

const noCurrentCopy: Rule = ({ record, claim, copies }) => {
  if (copies.some(isCurrent)) return undefined;
  if (copies.length === 1 || copies.some(({ state }) => state === 'New')) {
    const message = 'the cluster was restored, and cannot tell whether its one known copy is the newest';
    return { state: 'Waiting', message, next: adviceToChoose(claim, copies) };
  }

  const message = 'no copy is known to be up to date until both have been compared';
  const awaited = copies.find(({ obstacle }) => obstacle !== undefined);
  if (awaited === undefined && (lastVerification(copies)?.differingBytes ?? 0) > 0) {
    const overwrite = 'both nodes have restarted, and the copies differ in blocks that a resync would overwrite';
    return { state: 'Waiting', message: overwrite, next: adviceForDifferences(claim) };
  }
  if (awaited === undefined) return { state: 'Paused', message, next: portAdvice(record) };

  const other = copies.find((copy) => copy !== awaited);
  const next = adviceWhileAwaiting(claim, awaited, other);
  return { state: 'Waiting', message: `${message}, and ${obstacleText(awaited)}`, next };
};

/** The kernel goes on writing without balsad, but nobody reports on it. */
const silentDaemon: Rule = ({ primary }) =>
  isCurrent(primary) &&
  primary.obstacle === 'DaemonSilent' && {
    state: 'Degraded',
    message: obstacleText(primary),
    next: repairStep(primary),
  };

const currentCopiesAway: Rule = ({ claim, copies }) => {
  const current = copies.filter(isCurrent);
  if (current.some(({ obstacle }) => obstacle === undefined)) return undefined;

  const awaited = current.find(({ obstacle }) => obstacle === 'DaemonSilent') ?? current[0]!;
  const other = copies.find((copy) => copy !== awaited);
  return {
    state: 'Waiting',
    message: `${current.map(obstacleText).join(', ')}, and no other node has a copy that is up to date`,
    next: adviceWhileAwaiting(claim, awaited, other),
  };
};

const stalledCopy: Rule = ({ primary, copies }) => {
  const copy = copies.find(({ report, obstacle }) => report.isStalled && obstacle === undefined);
  return (
    copy && {
      state: copy === primary ? 'Waiting' : 'Degraded',
      message: `a read or a write hangs in the kernel of ${copy.node}`,
      next: `check the disk of ${copy.node}; if that is sound, power the machine off and on, which loses no commit`,
    }
  );
};

const changingPrimary: Rule = ({ record, primary, standby }) =>
  standby?.state === 'Current' &&
  standby.obstacle === undefined &&
  (record.request !== undefined || primary.obstacle !== undefined || !isCurrent(primary)) && {
    state: 'Paused',
    message: `the copy on ${standby.node} has every write, and is to take over`,
    next: "if this lasts, the claim's events say what keeps its pods from following",
  };

const suspendedWriter: Rule = ({ primary }) =>
  primary.report.device?.isSuspended && {
    state: 'Paused',
    message: `writes wait until ${primary.node} has told the servers that it lost the other copy`,
    next: `if this lasts, check that balsad runs on ${primary.node}, and that the servers have a quorum`,
  };

const oneCopy: Rule = ({ primary, standby }) =>
  standby === undefined && {
    state: 'Degraded',
    message: `its only copy is on ${primary.node}`,
    next: "Balsa adds the second once another node can hold it; the claim's events say what is missing",
  };

const misplacedStandby: Rule = ({ standby, misplaced }) =>
  misplaced && {
    state: 'Degraded',
    message: `its pod cannot fail over, because its second copy is on ${standby?.node}, and that of the claim ${misplaced.claim} is on ${misplaced.node}`,
    next: misplaced.isMoving
      ? `Balsa is replacing the copy by one on ${misplaced.node}`
      : "Balsa brings the copies together once one of the two nodes can hold all; the claim's events say what is missing",
  };

const movingStandby: Rule = (situation) => situation.misplaced?.isMoving && misplacedStandby(situation);

const standbyAway: Rule = ({ standby }) =>
  standby?.obstacle && {
    state: 'Degraded',
    message: `only one copy is available, because ${obstacleText(standby)}`,
    next: `${repairStep(standby)}, and its copy catches up by itself`,
  };

const standbyBehind: Rule = ({ record, primary, standby }) => {
  if (standby === undefined || isCurrent(standby)) return undefined;
  const message = `only the copy on ${primary.node} is up to date`;
  if (standby.state === 'New') return { state: 'Degraded', message: `${message}, and the other is being created` };
  return primary.report.device?.connection === 'Syncing'
    ? { state: 'Syncing', message: `${message}, until the other has caught up` }
    : { state: 'Degraded', message, next: portAdvice(record) };
};

const differences: Rule = ({ claim, copies, standby }) => {
  const isApart = standby !== undefined && !isCurrent(standby);
  const apart = isApart
    ? `; the copy on ${standby.node} is kept as it is, and lacks the writes since it lost its connection`
    : '';
  const { at, differingBytes = 0 } = lastVerification(copies) ?? {};
  return (
    differingBytes > 0 && {
      state: 'Degraded',
      message: `the copies differed in ${differingBytes} bytes when they were compared at ${at}${apart}`,
      next: adviceForDifferences(claim),
    }
  );
};

/** A report that has another count of decisions than the record was written before the node's last decision. */
const confirmsRecord = ({ state, decisions, report: { device, decisionsOnDisk } }: ObservedCopy): boolean =>
  state === 'Current' &&
  decisionsOnDisk === decisions &&
  device?.connection === 'Connected' &&
  device.disk === 'UpToDate' &&
  device.peerDisk === 'UpToDate';

const notConfirmed: Rule = ({ record, copies }) => {
  const copy = copies.find((one) => !confirmsRecord(one));
  const message = `node ${copy?.node} does not confirm that the copies are connected and up to date`;
  return copy && { state: 'Degraded', message, next: portAdvice(record) };
};

const nodeNotReady: Rule = ({ copies }) => {
  const copy = copies.find(({ isNodeReady }) => !isNodeReady);
  if (copy === undefined) return undefined;
  return copy.isNodeReady === undefined
    ? { state: 'Unknown', message: `node ${copy.node} could not be checked` }
    : { state: 'Degraded', message: `node ${copy.node} is not ready` };
};

/** The first rule that applies decides. */
const rules: readonly Rule[] = [
  ...[disputed, noCurrentCopy, silentDaemon, currentCopiesAway, stalledCopy, changingPrimary, suspendedWriter],
  ...[oneCopy, differences, movingStandby, standbyAway, standbyBehind, notConfirmed, nodeNotReady, misplacedStandby],
];

function verdictOn(situation: Situation): Verdict {
  for (const rule of rules) {
    const verdict = rule(situation);
    if (verdict) return verdict;
  }
  return { state: 'Protected', message: 'both copies are connected and up to date' };
}

const describeFormerCopy = ({ node, fate }: FormerCopy, claim: string, released: string | undefined): CopyHealth =>
  fate === 'Delete'
    ? { node, role: 'Former', state: 'Deleting', message: 'waits for its node to delete it' }
    : { node, role: 'Former', state: 'Kept', message: `kept; ${released ?? adviceForKeptCopy(claim, node)}` };

const damagedRecord: ReplicationHealth = {
  state: 'Waiting',
  message: `its annotation ${replicationAnnotation} is damaged, so no node knows which copy is up to date`,
  next: 'keep the claim, because its data is still on the nodes; read a copy as the guide to replicated volumes shows',
  copies: [],
  needsDecision: true,
};

/** Returns undefined for an ordinary volume. */
export function replicationHealth(volume: PersistentVolume, nodeNamed: NodeLookup): ReplicationHealth | undefined {
  if (volume.metadata.annotations?.[replicationAnnotation] === undefined) return undefined;
  const record = replicationOf(volume);
  if (record === undefined) return damagedRecord;

  const { name, namespace } = volume.spec.claimRef ?? {};
  const claim = name && namespace ? `${shellWord(name)} -n ${shellWord(namespace)}` : '<claim>';
  const released = adviceIfReleased(volume);
  const former = (record.formerCopies ?? []).map((copy) => describeFormerCopy(copy, claim, released));
  const observed = record.copies.map((copy) => observeCopy(volume, copy, nodeNamed));
  const primary = observed.find(({ node }) => node === record.primary);
  if (primary === undefined)
    return former.length === 0
      ? undefined
      : { state: 'Off', message: 'copies from its replication are left', copies: former };

  const standby = observed.find((copy) => copy !== primary);
  const copies = standby ? [primary, standby] : [primary];
  const verifiedAt = standby && lastVerification(copies)?.at;
  const verdict = verdictOn({ record, claim, primary, standby, copies, misplaced: misplacedCopyOf(volume, record) });
  const needsDecision = verdict.state === 'Waiting' ? !copies.some(mayPass) : doCopiesDiffer(volume, record);
  const growth = whyGrowthWaits(volume, nodeNamed);
  return {
    ...verdict,
    ...(released && verdict.next && { next: released }),
    ...(needsDecision && !released && { needsDecision }),
    ...(growth && { growth }),
    copies: [
      describeCopy(primary, standby, true),
      ...(standby ? [describeCopy(standby, primary, false)] : []),
      ...former,
    ],
    ...(verifiedAt && { verifiedAt }),
  };
}

/** Whether the volume is meant to survive the loss of a node, and is not known to. */
export const lacksProtection = ({ state }: ReplicationHealth): boolean => state !== 'Protected' && state !== 'Off';

export const copyLine = ({ node, role, message }: CopyHealth): string =>
  `${role.toLowerCase()} copy on ${node}: ${message}`;

const stateWords: Readonly<Record<ReplicationState, string>> = {
  Protected: 'is protected',
  Syncing: 'is not protected yet',
  Degraded: 'is not protected',
  Paused: 'is paused',
  Waiting: 'cannot be used',
  Unknown: 'may not be protected',
  Off: 'is not replicated',
};

/** Follows "the volume". */
export const verdictText = ({ state, message }: ReplicationHealth): string => `${stateWords[state]}: ${message}`;
