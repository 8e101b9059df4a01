// The scheduler's reasons for refusing a node, in words and figures.

import { adviceWithPeers, applicationWithPeers } from '../../daemon/apimachinery/balsa/operators.ts';
import { collide } from '../../daemon/apimachinery/host-ports.ts';
import { k3sLabelAdvice, nodeLabelFor } from '../../daemon/apimachinery/node-roles.ts';
import { repellingEffects, untoleratedTaint } from '../../daemon/apimachinery/taints.ts';
import type { NodeSelectorTerm } from '../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { isSilent } from '../../daemon/node-loss/rules/node-loss.ts';
import type { NodeInfo } from '../../daemon/scheduler/node-info.ts';
import type { Cycle, Rejection, RejectionKind } from '../../daemon/scheduler/plugin.ts';
import type { AffinityTerm, Resources } from '../../daemon/scheduler/pod-info.ts';
import { lacksFirmRoom, NewLocalVolumes } from '../../daemon/scheduler/volumes/local-path-free-space.ts';
import { disksOf } from '../../daemon/volumes/directories/rules/free-space.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { whyNodeHoldsNoCopy } from '../../daemon/volumes/replication/rules/report.ts';
import { some } from '../output/words.ts';

export interface Objection {
  readonly text: string;
  readonly next: string;
  /** It only reads. */
  readonly command?: string;
  readonly isCordon?: boolean;
  /** The node would take the pod if it had more room. */
  readonly isShortage?: boolean;
  /** The pod's data is on another node. */
  readonly lacksVolume?: boolean;
  /** The node would take the pod if the node were well. */
  readonly isOfNodeState?: boolean;
}

export interface Refusal {
  readonly node: string;
  readonly objections: readonly Objection[];
}

export const volumeSpaceAdvice =
  'free space on a node, or create the claim again with a smaller request or with a class that does not enforce sizes';

const byteUnits = [
  ['Ti', 2 ** 40],
  ['Gi', 2 ** 30],
  ['Mi', 2 ** 20],
  ['Ki', 2 ** 10],
] as const;

function bytes(amount: number): string {
  const [unit, size] = byteUnits.find(([, least]) => amount >= least) ?? ['', 1];
  return `${Number((amount / size).toFixed(2))}${unit}`;
}

const amounts: Readonly<Record<string, readonly [(of: Resources) => number, (amount: number) => string]>> = {
  cpu: [({ milliCpu }) => milliCpu, (milli) => (milli % 1000 === 0 ? String(milli / 1000) : `${milli}m`)],
  memory: [({ memory }) => memory, bytes],
  'ephemeral-storage': [({ ephemeralStorage }) => ephemeralStorage, bytes],
};

function shortage(name: string, { pod }: Cycle, { allocatable, requested }: NodeInfo): Objection {
  const [of, text] = own(amounts, name) ?? [({ scalar }: Resources) => scalar?.get(name) ?? 0, String];
  const isAtLimit =
    own(amounts, name) &&
    pod.pod.spec.containers.some(
      ({ resources: { limits, requests } = {} }) => limits?.[name] && limits[name] === requests?.[name],
    );
  const free = Math.max(0, of(allocatable) - of(requested));
  return {
    isShortage: true,
    text: `not enough ${name}: the pod requests ${text(of(pod.requests))}, and ${text(free)} of ${text(of(allocatable))} is free`,
    next: `lower the pod's ${name} request, stop other pods, or add a node${isAtLimit ? '; a limit without a request is also the request' : ''}`,
  };
}

function volumeSpaceShortage(cycle: Cycle, node: NodeInfo): Objection[] {
  const { pod, listers } = cycle;
  const claims = pod.claims
    .flatMap((name) => listers.claims.lister.get(`${pod.namespace}/${name}`) ?? [])
    .filter(({ spec }) => !spec.volumeName);
  const disks = NewLocalVolumes.of(cycle, claims)?.demandsOn(node, claims) ?? [];
  return disks.filter(lacksFirmRoom).map(({ disk, claims, firmBytes, firmRoomBytes }) => ({
    text: `not enough free storage in ${some(disk.directories)}: claim ${some(claims.map(({ metadata }) => metadata.name ?? ''))} needs ${bytes(firmBytes)}, but only ${bytes(Math.floor(firmRoomBytes))} is free`,
    next: volumeSpaceAdvice,
  }));
}

const termsText = (terms: readonly NodeSelectorTerm[] = []): string =>
  terms
    .map(({ matchExpressions = [], matchFields = [] }) =>
      [...matchExpressions, ...matchFields]
        .map(({ key, operator, values }) => `${key} ${operator}${values?.length ? ` (${values.join(', ')})` : ''}`)
        .join(' and '),
    )
    .join(', or ');

function volumeElsewhere({ pod, listers, cache }: Cycle): Objection {
  const bound = pod.claims.flatMap((name) => {
    const claim = listers.claims.lister.get(`${pod.namespace}/${name}`);
    const volume = listers.volumes.lister.get(claim?.spec.volumeName ?? '');
    return volume ? [{ name, volume }] : [];
  });
  const places = bound.flatMap(({ name, volume }) => {
    const zones = Object.entries(volume.metadata.labels ?? {}).filter(([key]) => /\/(zone|region)$/.test(key));
    const where =
      termsText(volume.spec?.nodeAffinity?.required?.nodeSelectorTerms) || some(zones.map((zone) => zone.join('=')));
    return where ? `the volume of claim ${name} needs ${where}` : [];
  });
  const found = { text: places.join(', ') || "the pod's volume is on another node", lacksVolume: true };
  const lost = bound
    .flatMap(({ name, volume }) => {
      const node = localPathOf(volume)?.node;
      return node === undefined ? [] : { namespace: pod.namespace, claim: name, node };
    })
    .find(({ node }) => !cache.nodes.some(({ name }) => name === node));
  if (lost === undefined)
    return {
      ...found,
      next: "change the pod's nodeSelector, affinity or tolerations so that it may run where its volume is; if no such node is left, bring it back, or give the pod a new claim and restore the data",
    };

  const placed = cache.nodes.flatMap((node) => [...node.pods.values()].map((one) => one.pod));
  const application = applicationWithPeers(lost, [pod.pod, ...placed], (namespace, name) =>
    listers.statefulSets.lister.get(`${namespace}/${name}`),
  );
  return {
    ...found,
    next:
      application === undefined
        ? `bring node ${lost.node} back, restore its backups with balsactl volume restore --from-node ${lost.node} --to <node>, or delete the claim to do without its data`
        : `bring node ${lost.node} back; or, ${adviceWithPeers(application)}`,
    command: 'balsactl volume backups -A',
  };
}

const podTermsText = (terms: readonly AffinityTerm[]): string =>
  terms.map(({ selector, topologyKey }) => `${String(selector) || 'any labels'} in the same ${topologyKey}`).join(', ');

/** Taints that stand for a state of the node. */
const stateTaint = /^node\.kubernetes\.io\/(not-ready|unreachable|out-of-service|network-unavailable|\w+-pressure)$/;

type Wording = (cycle: Cycle, node: NodeInfo, reason: string) => Objection | Objection[];

const lacksCopy = (text: string): Objection => ({
  text,
  next: 'give two nodes what a copy needs, and the pod starts by itself; check each host',
  command: 'balsactl doctor',
});

const ownWordings: Readonly<Record<RejectionKind, Wording>> = {
  HoldsNoCopy: (_, { node }, reason) => lacksCopy((node && whyNodeHoldsNoCopy(node)) || reason),
  NoSecondCopy: (_cycle, _node, reason) => lacksCopy(reason),
  Switching: (_cycle, _node, text) => ({ text, next: 'wait a few seconds', command: 'balsactl volume list' }),
  FailingDisk: (_, { node }) =>
    ((node && disksOf(node)) ?? [])
      .filter(({ fault }) => fault !== undefined)
      .map(({ directories, fault }) => ({
        text: `the disk of ${some(directories)} ${fault}`,
        next: 'repair that disk, or free space on it',
      })),
  NoFirmRoom: volumeSpaceShortage,
  Measuring: (_cycle, _node, text) => ({ text, next: 'wait a few seconds: the StorageClass is new' }),
};

/** By the reasons that Kubernetes defines. */
const wordings: readonly (readonly [RegExp, Wording])[] = [
  [/were unschedulable/, () => ({ text: 'cordoned', next: 'uncordon a node', isCordon: true })],
  [
    /untolerated taint/,
    ({ pod }, node) =>
      node.taints
        .filter((taint) => untoleratedTaint([taint], pod.pod.spec.tolerations, repellingEffects))
        .filter(({ key }) => key !== 'node.kubernetes.io/unschedulable' || !node.isUnschedulable)
        .map(({ key, value, effect }) => ({
          text: `untolerated taint ${key}${value ? `=${value}` : ''}:${effect}`,
          isOfNodeState: stateTaint.test(key),
          ...(stateTaint.test(key) || isSilent(node.node)
            ? { next: 'find out what the node lacks', command: `balsactl why node/${node.name}` }
            : { next: 'add a toleration to the pod, or remove the taint' }),
        })),
  ],
  [
    /node affinity\/selector/,
    ({ pod: { pod } }, node) => {
      const labels = node.node?.metadata.labels;
      const lacking = Object.entries(pod.spec.nodeSelector ?? {}).filter(
        ([key, value]) => nodeLabelFor(labels, key, [value]) !== value,
      );
      const required = pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
      if (lacking.length === 0)
        return {
          text: `the node affinity wants ${termsText(required?.nodeSelectorTerms)}`,
          next: "correct the pod's node affinity, or label a node",
        };
      return lacking.map(([key, value]) => ({
        text: `lacks the nodeSelector's label ${key}=${value}${node.label(key) === undefined ? '' : ` (it has ${node.label(key)})`}`,
        next: k3sLabelAdvice(labels, key, value) ?? "correct the pod's nodeSelector, or label a node",
      }));
    },
  ],
  [
    /free ports/,
    ({ pod }, node) =>
      pod.hostPorts
        .filter((port) => node.portTaken(port))
        .map((port) => {
          const user = [...node.pods.values()].find(({ hostPorts }) => hostPorts.some((one) => collide(one, port)));
          return {
            text: `host port ${port.port} is taken by pod ${user?.namespace}/${user?.pod.metadata.name}`,
            next: 'use a Service instead of hostPort, or run one such pod for each node',
          };
        }),
  ],
  [/^Insufficient /, (cycle, node, reason) => shortage(reason.replace('Insufficient ', ''), cycle, node)],
  [
    /^Too many pods/,
    (_, node) => ({ text: `at its limit of ${node.allowedPods} pods`, next: 'add a node', isShortage: true }),
  ],
  [/PersistentVolume's node affinity|volume zone/, volumeElsewhere],
  [
    /available persistent volumes/,
    ({ pod }) => ({
      text: `no volume can be bound or provisioned there for claim ${some(pod.claims)}`,
      next: "create a PersistentVolume of the claim's class, size and access modes",
    }),
  ],
  [
    /topology spread/,
    ({ pod: { pod } }, node) => {
      const hard = (pod.spec.topologySpreadConstraints ?? []).filter(
        (one) => one.whenUnsatisfiable === 'DoNotSchedule',
      );
      const missing = hard.find(({ topologyKey }) => node.label(topologyKey) === undefined);
      const skews = hard.map(({ maxSkew, topologyKey }) => `maxSkew ${maxSkew} over ${topologyKey}`);
      return {
        text: missing
          ? `lacks the label ${missing.topologyKey} of a topology spread constraint`
          : `the pod would break its topology spread (${skews.join(', ')})`,
        next: 'add or label nodes, or set whenUnsatisfiable: ScheduleAnyway',
      };
    },
  ],
  [
    /match pod affinity/,
    ({ pod }) => ({
      text: `the pod affinity wants a pod with ${podTermsText(pod.requiredAffinity)}`,
      next: 'start such a pod, or correct the affinity',
    }),
  ],
  [
    /match pod anti-affinity/,
    ({ pod }) => ({
      text: `the pod anti-affinity forbids another pod with ${podTermsText(pod.requiredAntiAffinity)}`,
      next: 'add a node, run fewer replicas, or make the anti-affinity a preference',
    }),
  ],
  [
    /^/,
    (_cycle, _node, reason) => ({
      text: reason.replace(/^node\(s\) /, ''),
      next: 'remove that requirement from the pod, or add a node that meets it',
    }),
  ],
];

/** Puts the scheduler's rejection into words and figures. The scheduler alone decides who is refused. */
export const objectionsFor = (cycle: Cycle, node: NodeInfo, { kind, reasons }: Rejection): Objection[] =>
  reasons.flatMap((reason) => {
    const wording = kind ? ownWordings[kind] : wordings.find(([pattern]) => pattern.test(reason))![1];
    return wording(cycle, node, reason);
  });

const maxRefusalLines = 10;

const textOf = ({ objections }: Refusal): string => objections.map(({ text }) => text).join('; ');

/** A line for the nodes with the same objections. In a large cluster, nodes that differ only in their figures share one. */
export function refusalLines(refusals: readonly Refusal[]): string[] {
  const isLarge = new Set(refusals.map(textOf)).size > maxRefusalLines;
  const groups = Map.groupBy(refusals, (one) =>
    isLarge ? one.objections.map(({ next }) => next).join() : textOf(one),
  );
  return [...groups.values()].map((group) => {
    const names = group.map(({ node }) => node);
    const who = names.length > 3 ? `${names.length} nodes (${some(names, 2)})` : names.join(', ');
    return `${who}${new Set(group.map(textOf)).size > 1 ? `, such as ${names[0]}` : ''}: ${textOf(group[0]!)}`;
  });
}
