// The failing components of nodes, and the objects that they matter to.

import { componentReportOf, failuresIn, isFailing } from '../../../daemon/apimachinery/balsa/component-report.ts';
import { findCondition, isNodeReady, isPodActive, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import {
  entriesOf,
  type Gateway,
  type GatewayRoute,
  gatewayControllerName,
} from '../../../daemon/apimachinery/gateway-api.ts';
import { isOurs } from '../../../daemon/apimachinery/ingress-class.ts';
import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Node, Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress } from '../../../daemon/apimachinery/types/networking-v1.ts';
import { ingressclasses, leases } from '../../../daemon/apimachinery/types/resources.ts';
import { commandText, runStatus } from '../../../daemon/health/problem.ts';
import { effects, hasWarning, kinds } from '../../../daemon/health/rules/components.ts';
import { graceMs } from '../../../daemon/health/rules/progress.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { isSilent } from '../../../daemon/node-loss/rules/node-loss.ts';
import type { Component } from '../../../proto/generated/balsa/control/v1/control.ts';
import { asWarning, type Cause, type CauseId, isFault, isMild, rated, type TracedCause } from '../explanation.ts';
import type { Check, Walk } from '../walk.ts';
import { since } from '../words.ts';
import { gatewayClasses } from './gateway.ts';
import { troubledNodes } from './pod-node.ts';
import { usesClusterDns } from './service-client.ts';

function findingOf(node: string, { name, state, message }: Component): Cause {
  const effect = own(effects, name);
  return {
    ...rated('ComponentFailed'),
    summary: `the node's component ${name} is ${state}${effect ? `, so ${effect}` : ''}`,
    evidence: [message],
    next: `fix the error above on node ${node}, where journalctl -u balsad has more; balsad keeps trying`,
  };
}

/** A server's own answer is more recent than its Node, and has the messages that the Node leaves out. */
function failuresOf(node: Node | undefined, answered: readonly Component[] | undefined): readonly Component[] {
  const reported = failuresIn(node && componentReportOf(node));
  // Only system:masters get a server's components.
  if (!answered?.length) return reported;
  const isLeaderStuck = answered.some((one) => one.name === 'leadership' && isFailing(one));
  return answered.filter(
    (one) =>
      isFailing(one) || (one.state !== 'running' && (isLeaderStuck || reported.some(({ name }) => name === one.name))),
  );
}

/** The warnings that `balsactl status` shows, also those about the whole cluster. */
const warningsOf = (components: readonly Component[] | undefined): Cause[] =>
  (components ?? []).filter(hasWarning).map(({ kind = '', message }) => {
    const { advice = 'see the state of the cluster', command } = own(kinds, kind)?.next ?? runStatus;
    return {
      ...rated('NodeProblem'),
      summary: message,
      next: advice,
      command: command && commandText(command),
    };
  });

export const checkNodeComponents: Check<Node> = (node, walk) => {
  const { facts, start } = walk;
  const name = node.metadata.name ?? '';
  const answered = node === start ? facts.serverComponents()?.get(name) : undefined;
  const hasKubelet = node.status?.nodeInfo?.kubeletVersion && isNodeReady(node) && !isSilent(node);
  if (node === start && hasKubelet && !answered && facts.serverComponents()?.has(name)) return checkServer(node, walk);
  if (node === start && hasKubelet && !answered?.length && componentReportOf(node) === undefined)
    facts.skip({ what: `the components of node/${name}`, reason: 'it does not report them', forbidden: false }, false);
  const failures = failuresOf(node, answered).map((component) => findingOf(name, component));
  if (node !== start) return failures;
  return [...failures, ...warningsOf(answered?.length ? answered : componentReportOf(node)?.components)];
};

/** Checks a server that runs no pods, and so has no Node. */
export const checkServer: Check<KubernetesObject> = ({ metadata }, { facts }) => {
  const name = metadata?.name ?? '';
  const servers = facts.serverComponents();
  facts.record('Server: components');
  if (servers === undefined) return undefined;
  const answered = servers.get(name);
  if (answered?.length === 0) facts.skip({ what: 'its components', reason: 'forbidden', forbidden: true }, true);
  if (answered !== undefined)
    return [...failuresOf(undefined, answered).map((component) => findingOf(name, component)), ...warningsOf(answered)];
  return {
    ...rated('NodeNotReady'),
    summary: 'the server does not answer',
    next: 'check that the machine is up and runs balsad; on that node, run',
    command: 'balsactl doctor',
  };
};

/** Components that an object depends on. */
interface Dependency {
  readonly components: RegExp;
  /** Absent: those of every node. */
  readonly node?: string | undefined;
  /** Whether their failure explains the object's state, or harms its clients. Otherwise it is a warning. */
  readonly isCause: boolean;
}

/** `isSound`: the object's own checks have found nothing to mend or to wait for. */
type Dependencies<T> = (object: T, isSound: boolean, walk: Walk) => readonly Dependency[];

const ofLeader = (names: string, isCause: boolean): Dependency => ({
  components: new RegExp(`^(leader|import-hold|${names})$`),
  isCause,
});

const ofPod: Dependencies<Pod> = (pod, isSound) => {
  const { nodeName: node, hostNetwork, schedulerName } = pod.spec;
  if (!isPodActive(pod)) return [];
  if (!node) {
    const isUnseen = findCondition(pod.status?.conditions, 'PodScheduled') === undefined;
    return schedulerName === 'default-scheduler' ? [ofLeader('scheduler', isUnseen)] : [];
  }
  const containers = statusesOf(pod);
  const hasRun = containers.some(({ state, lastState }) => !state?.waiting || lastState?.terminated);
  const reasons = containers.map(({ state }) => state?.waiting?.reason ?? '');
  const isSetUp = !hasRun && reasons.every((reason) => /^(ContainerCreating|PodInitializing)$/.test(reason));
  const fails = !isSound || !isPodReady(pod);
  return [
    ...(usesClusterDns(pod) ? [{ components: /^dns$/, node, isCause: fails && hasRun }] : []),
    { components: /^proxy$/, node, isCause: fails && hasRun },
    ...(hostNetwork
      ? []
      : [{ components: /^(network|network-policy|cni-add-ons)$/, node, isCause: fails && (hasRun || isSetUp) }]),
    { components: /^(containerd|cri-dockerd|kubelet)$/, node, isCause: isSetUp },
    ...(reasons.some((reason) => reason.includes('Image'))
      ? [{ components: /^kubelet\/images\//, node, isCause: true }]
      : []),
  ];
};

/** A route's proxy reaches the pods itself, and asks with a Service that has no address. */
const ofService: Dependencies<Service> = ({ spec, status }, _, { client }) => {
  if (!spec.clusterIP && spec.type !== 'ExternalName') return [];
  const hasRules = spec.type !== 'ExternalName' && spec.clusterIP !== 'None';
  const isPending = !status?.loadBalancer?.ingress?.length;
  return [
    { components: hasRules ? /^(dns|proxy)$/ : /^dns$/, node: client?.spec.nodeName, isCause: true },
    ...(spec.type === 'LoadBalancer' && !spec.loadBalancerClass
      ? [{ components: /^announcer$/, isCause: true }, ofLeader('(node-)?load-balancer', isPending)]
      : []),
  ];
};

const ofIngress: Dependencies<Ingress> = (ingress, _, { facts }) => {
  const classes = facts.list(ingressclasses, { quiet: true });
  if (classes === undefined || !isOurs(ingress, classes)) return [];
  const isPending = !ingress.status?.loadBalancer?.ingress?.length;
  return [{ components: /^(haproxy|ingress)$/, isCause: true }, ofLeader('ingress-status', isPending)];
};

/** `status` names the controller of a route; a Gateway's class does. */
const ofGateway: Dependencies<KubernetesObject> = (object, isSound, { facts }) => {
  const { spec, status } = object as Gateway & GatewayRoute;
  const controllers =
    object.kind === 'Gateway'
      ? [facts.get(gatewayClasses, undefined, spec?.gatewayClassName ?? '', { quiet: true })?.spec?.controllerName]
      : entriesOf(status?.parents).map(({ controllerName }) => controllerName);
  if (controllers.length > 0 && !controllers.includes(gatewayControllerName)) return [];
  return [{ components: /^(haproxy|gateway)$/, isCause: true }, ofLeader('gateway-status', !isSound)];
};

const ofControlled: Dependencies<KubernetesObject> = (_, isSound) => [ofLeader('controllers|informers', !isSound)];

const dependencies: Readonly<Record<string, Dependencies<never>>> = {
  Pod: ofPod,
  Service: ofService,
  Ingress: ofIngress,
  ...Object.fromEntries(['Gateway', 'HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute'].map((kind) => [kind, ofGateway])),
  ...Object.fromEntries(
    ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob', 'PersistentVolumeClaim'].map((kind) => [
      kind,
      ofControlled,
    ]),
  ),
};

const builtIn = /^(v1$|(apps|batch|(gateway\.)?networking\.k8s\.io)\/)/;

/** The failing components that matter to an object, beside what its own checks have `found`. A survey shows them at the node. */
function failingFor(object: KubernetesObject, found: readonly Cause[], walk: Walk): TracedCause[] {
  const { facts } = walk;
  const dependenciesOf = builtIn.test(object.apiVersion ?? '') ? own(dependencies, object.kind ?? '') : undefined;
  if (dependenciesOf === undefined || !facts.thorough) return [];
  const isSound = found.every(isMild);
  const needed = dependenciesOf(object as never, isSound, walk);
  const failing = troubledNodes(facts, { quiet: true });
  const servers = isSound && failing.size === 0 ? undefined : facts.serverComponents();
  return [...new Set([...failing.keys(), ...(servers?.keys() ?? [])])].flatMap((name = '') =>
    failuresOf(failing.get(name), servers?.get(name)).flatMap((component) => {
      const dependency = needed.find(({ components, node = name }) => node === name && components.test(component.name));
      if (dependency === undefined) return [];
      const place = [{ apiVersion: 'v1', kind: 'Node', name }];
      const cause = { ...findingOf(name, component), evidence: [component.message], objects: place, path: place };
      return dependency.isCause ? cause : asWarning(cause);
    }),
  );
}

/** With `--disable controllers`, another controller manager should hold their Lease. */
function withoutControllers(object: KubernetesObject, found: readonly Cause[], { facts }: Walk): Cause[] {
  const waits = found.some(({ level }) => level === 'waiting') && !found.some(isFault);
  if (!waits || own(dependencies, object.kind ?? '') !== ofControlled) return [];
  const leader = [...(facts.serverComponents()?.values() ?? [])].find((all) =>
    all?.some(({ name }) => name === 'leader'),
  );
  if (leader === undefined || leader.some(({ name }) => name === 'controllers')) return [];
  const lease = facts.get(leases, 'kube-system', 'kube-controller-manager', { quiet: true });
  if (lease !== null && since(lease?.spec?.renewTime, facts) < graceMs.lease) return [];
  const summary = 'the component controllers is disabled, and no other controller manager holds its Lease';
  const next = 'start your controller manager, or take controllers out of the setting disable';
  return [{ ...rated('ComponentFailed'), summary, next }];
}

/** Failures of active checks that a failing component explains. */
const symptoms: readonly CauseId[] = ['NameNotResolved', 'ConnectionFailed'];

/** Returns what an object's own checks have `found`, after the failing components that matter to it. */
export function withComponents(object: KubernetesObject, found: readonly Cause[], walk: Walk): readonly Cause[] {
  const failing = failingFor(object, found, walk);
  const isExplained = (finding: Cause): boolean =>
    isMild(finding) && symptoms.includes(finding.id) && failing.some(isFault);
  return [...failing, ...withoutControllers(object, found, walk), ...found.filter((finding) => !isExplained(finding))];
}
