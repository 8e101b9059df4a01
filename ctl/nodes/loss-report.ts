// `balsactl node drain --dry-run`: what the loss of a node would take down, and why. It only reads.

import type { Command } from 'commander';
import { drainLosses } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import { isPodActive, isPodReady } from '../../daemon/apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../daemon/apimachinery/label-selector.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { Node, PersistentVolume, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { fullImageName } from '../../daemon/kubelet/images/reference.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { copyOn, replicationOf } from '../../daemon/volumes/replication/rules/record.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { Departure, type NodeObstacle, NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { apiOf } from '../client/api-client.ts';
import { type ConnectionFlags, connect, withServer } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { askMembers } from '../cluster/member-status.ts';
import { askObstacles } from '../cluster/node-obstacles.ts';
import { readFastFailover } from '../cluster/settings.ts';
import { outlookOf, worstFirst } from '../losses/lost-node.ts';
import type { Outlook } from '../losses/outlook.ts';
import { afterFailover } from '../losses/volume-failover.ts';
import { type OutputFlags, printResult } from '../output/output.ts';
import { oneLine } from '../output/terminal.ts';
import { count, some } from '../output/words.ts';
import { type Refusal, refusalLines } from '../scheduling/objections.ts';
import { podsWithoutPlace } from '../scheduling/simulation.ts';
import type { Facts } from '../why/facts.ts';
import { LiveFacts } from '../why/live-facts.ts';
import { findOnlyImages } from './only-images.ts';

interface PodLoss extends Outlook {
  readonly pod: string;
  /** The ready pods of the same controller on other nodes. */
  readonly readyElsewhere: number;
}

interface Warning {
  readonly reason: 'Quorum' | 'DisruptionBudget' | 'LocalVolume' | 'ReplicatedVolume' | 'TemporaryFiles';
  readonly message: string;
}

interface Losses {
  readonly pods: readonly PodLoss[];
  readonly warnings: readonly Warning[];
}

interface LossReport extends Losses {
  readonly node: string;
  readonly notChecked: readonly { what: string; reason: string }[];
  /** What a drain would wait for. Absent if the server does not tell. */
  readonly obstacles?: readonly NodeObstacle[];
}

interface Circumstances {
  readonly fastFailover: boolean | undefined;
  readonly onlyImages: readonly string[];
  readonly losesQuorum: boolean;
}

/** `answering`: the IDs of the servers that are up now. */
export function quorumLoss(node: string, { members, store }: StatusResponse, answering: readonly bigint[]): Warning[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const needed = store?.isExternal ? 1 : Math.floor(voters.length / 2) + 1;
  const left = voters.filter(({ id, name }) => name !== node && answering.includes(id)).length;
  if (left >= needed || !voters.some(({ name }) => name === node)) return [];

  const silent = voters.filter(({ id }) => !answering.includes(id)).map(({ name }) => name);
  const down = silent.length > 0 ? ` (no answer from ${some(silent)})` : '';
  const figures = `${left} of ${count(voters.length, 'server')} would be left${down}, and it needs ${needed}`;
  return [
    {
      reason: 'Quorum',
      message: `the cluster would lose its quorum: ${figures}. Pods on other nodes keep running, but nothing can change`,
    },
  ];
}

/** Such pods need no room on other nodes. */
const immovable = ['LocalVolume', 'NoController', 'PinnedToNode'];

const staysDown = (reason: string, message: string): Outlook => ({ reason, returns: 'never', message });

function lackOfPlace(refusals: readonly Refusal[] | undefined): Outlook | undefined {
  if (refusals === undefined) return undefined;
  const full = refusals.filter(({ objections }) => objections.every(({ isShortage }) => isShortage));
  if (full.length > 0) return staysDown('NoCapacity', `finds no free capacity (${refusalLines(full).join('; ')})`);
  return staysDown(
    'NoMatchingNode',
    `matches no other node${refusals.length > 0 ? ` (${refusalLines(refusals).join('; ')})` : ''}`,
  );
}

function lackOfImage({ spec }: Pod, onlyImages: readonly string[]): Outlook | undefined {
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  const only = containers.find(({ image = '' }) => onlyImages.includes(fullImageName(image) ?? ''));
  return only && staysDown('OnlyImage', `needs the imported image ${only.image}, which no other node has`);
}

function blockingBudgets(evicted: readonly Pod[], facts: Facts): Warning[] {
  return (facts.list(resources.poddisruptionbudgets) ?? []).flatMap((budget) => {
    const labels = labelSelectorMatcher(budget.spec?.selector);
    const held = evicted.filter(
      ({ metadata }) => metadata.namespace === budget.metadata.namespace && labels.matches(metadata.labels),
    );
    if (held.length === 0 || budget.status?.disruptionsAllowed !== 0) return [];
    const message = `PodDisruptionBudget ${keyOf(budget)} allows no eviction of ${some(held.map(keyOf))}, and can block a drain`;
    return { reason: 'DisruptionBudget', message };
  });
}

/** Also names the claims that no pod uses at the moment. */
function volumeWarnings({ metadata: { name = '' } }: Node, volumes: readonly PersistentVolume[]): Warning[] {
  const isStranded = (volume: PersistentVolume): boolean => localPathOf(volume)?.node === name;
  const losesOneCopy = (volume: PersistentVolume): boolean => {
    const record = replicationOf(volume);
    return record !== undefined && copyOn(record, name) !== undefined && !isStranded(volume);
  };
  const kinds = [
    { reason: 'LocalVolume', applies: isStranded, text: 'the data of these claims is on this node' },
    { reason: 'ReplicatedVolume', applies: losesOneCopy, text: 'these claims would be left with one copy' },
  ] as const;

  const bound = volumes.filter(({ status }) => status?.phase === 'Bound');
  return kinds.flatMap(({ reason, applies, text }) => {
    const claims = bound.filter(applies).map(({ spec }) => `${spec.claimRef?.namespace}/${spec.claimRef?.name}`);
    return claims.length === 0 ? [] : { reason, message: `${text}: ${some(claims, 20)}` };
  });
}

export function lossesOn(node: Node, facts: Facts, { fastFailover, onlyImages, losesQuorum }: Circumstances): Losses {
  const active = (facts.list(resources.pods) ?? []).filter(isPodActive);
  const isHere = ({ spec }: Pod): boolean => spec.nodeName === node.metadata.name;
  const readyByController = Map.groupBy(
    active.filter((pod) => !isHere(pod) && isPodReady(pod) && controllerOf(pod)),
    (pod) => controllerOf(pod)?.uid,
  );

  const outlooks = new Map<Pod, Outlook>();
  for (const pod of active.filter(isHere)) {
    const outlook = outlookOf(pod, node, facts, fastFailover);
    if (outlook) outlooks.set(pod, outlook);
  }
  const leaving = [...outlooks.keys()];
  const moving = [...outlooks]
    .filter(([, { reason, returns }]) => returns !== 'never' || !immovable.includes(reason))
    .sort(([, a], [, b]) => worstFirst(b, a))
    .map(([pod]) => pod);

  const volumes = facts.list(resources.persistentvolumes)?.map((volume) => afterFailover(volume, node, facts));
  const list = <T extends KubernetesObject>(resource: Resource<T>) =>
    resource.kind === 'PersistentVolume' ? (volumes as KubernetesObject[] as T[] | undefined) : facts.list(resource);
  const unplaced = podsWithoutPlace(node, moving, { thorough: facts.thorough, list });
  const lackOfQuorum = losesQuorum && staysDown('Quorum', 'cannot be replaced without a quorum');
  for (const pod of moving) {
    const lack = lackOfPlace(unplaced.get(pod)) ?? lackOfImage(pod, onlyImages) ?? lackOfQuorum;
    const { returns, message } = outlooks.get(pod)!;
    if (lack) outlooks.set(pod, returns === 'never' ? { ...lack, message: `${lack.message}, and ${message}` } : lack);
  }

  const pods = [...outlooks].map(([pod, { reason, returns, message }]) => {
    const readyElsewhere = readyByController.get(controllerOf(pod)?.uid)?.length ?? 0;
    return { pod: keyOf(pod), returns, reason, message, readyElsewhere };
  });
  const files = drainLosses(leaving.filter(controllerOf)).map(
    ({ text }): Warning => ({ reason: 'TemporaryFiles', message: text }),
  );
  return {
    pods: pods.sort(worstFirst),
    warnings: [...volumeWarnings(node, volumes ?? []), ...blockingBudgets(leaving.filter(isPodReady), facts), ...files],
  };
}

async function readLossReport(program: Command, client: ControlClient, name: string): Promise<LossReport> {
  const flags = program.opts<ConnectionFlags>();
  const status = await client.status({});
  if (status.apiError !== '') throw new Error(`cannot read the cluster: ${status.apiError}; see balsactl status`);
  const answering = [...(await askMembers(flags, status)).keys()];
  // A server that was only slow would turn the whole report into a lost quorum, so it is asked twice.
  if (answering.length < status.members.length) answering.push(...(await askMembers(flags, status)).keys());
  const quorum = quorumLoss(name, status, answering);

  // A server that runs no pods has no Node.
  const isNamed = (one: { name: string }): boolean => one.name === name;
  if (status.members.some(isNamed) && !status.nodes.some(isNamed))
    return { node: name, pods: [], warnings: quorum, notChecked: [] };

  const node = await apiOf(client).get(resources.nodes, { name });
  const others = status.nodes.filter((one) => one.ready && !isNamed(one)).map((one) => one.name);
  const [images, fastFailover] = await Promise.all([findOnlyImages(flags, name, others), readFastFailover(program)]);
  const facts = new LiveFacts(client, Date.now(), 'read');
  const circumstances = { fastFailover, onlyImages: images.names, losesQuorum: quorum.length > 0 };
  const { result, notChecked } = await facts.settle(() => lossesOn(node, facts, circumstances));
  return {
    node: name,
    pods: result.pods,
    warnings: [...quorum, ...result.warnings],
    notChecked: [...images.notChecked, ...notChecked],
  };
}

async function withObstacles(program: Command, report: LossReport): Promise<LossReport> {
  using client = connect(program.opts<ConnectionFlags>(), NodesService);
  const { obstacles, whyUnknown } = await askObstacles(client, { node: report.node, departure: Departure.DRAIN });
  if (whyUnknown === undefined) return { ...report, obstacles };
  return { ...report, notChecked: [...report.notChecked, { what: 'what a drain would wait for', reason: whyUnknown }] };
}

const headings: Readonly<Record<Outlook['returns'], string>> = {
  never: 'Would stay down:',
  unknown: 'Might stay down:',
  late: 'Would come back late:',
  soon: 'Would come back in seconds:',
};

function podLine({ pod, returns, message, readyElsewhere }: PodLoss): string {
  const others = readyElsewhere > 0 ? ` (${count(readyElsewhere, 'ready replica')} elsewhere)` : '';
  return `  ${pod}${others}${returns === 'soon' ? '' : ` ${message}`}`;
}

function reportText({ node, pods, warnings, notChecked, obstacles }: LossReport): string {
  // The warning of a budget is only a guess, and the server's answer knows which pods a drain replaces first.
  const shown = warnings.filter(({ reason }) => obstacles === undefined || reason !== 'DisruptionBudget');
  const lines = [
    `If node/${node} were lost (dry run, nothing was changed):`,
    ...(pods.length === 0 ? ['No pod would have to move.'] : []),
    ...[...Map.groupBy(pods, ({ returns }) => returns)].flatMap(([returns, same]) => [
      headings[returns],
      ...same.map(podLine),
    ]),
    ...shown.map(({ message }) => `Warning: ${message}`),
    ...(obstacles ?? []).map(({ message }) => `A drain would wait: ${message}`),
    ...notChecked.map(({ what, reason }) => `Not checked: ${what} (${reason})`),
  ];
  return lines.map((line) => `${oneLine(line)}\n`).join('');
}

export async function printLossReport(program: Command, node: string, flags: OutputFlags): Promise<void> {
  const losses = await withServer(program, (client) => readLossReport(program, client, node));
  const report = await withObstacles(program, losses);
  printResult(flags, report, () => reportText(report));
}
