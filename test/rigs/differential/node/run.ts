import { setTimeout as delay } from 'node:timers/promises';
import { isApiError } from '../../../../daemon/apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import type { Container, Event, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { events, pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { removePodCgroup } from '../../../../daemon/kubelet/container/cgroups.ts';
import { hasCgroup2, usesSystemdCgroups } from '../../../../daemon/kubelet/runtime/containerd/config.ts';
import { type Scope, withCleanUp } from '../../../bench/common/clean-up.ts';
import type { Case } from './cases.ts';
import { defaultImage } from './images.ts';
import { type Lab, type Side, startLab } from './lab.ts';
import { containerStatuses, hasPrinted, type Observation, observe } from './observe.ts';

/** By title: the pod's name and `started`, `changed` or `deleted`. */
export type Observations = Map<string, Observation>;

export interface Run {
  readonly side: Side;
  readonly cases: readonly Case[];
  /** Whether an observation can be kept. `steadyMs`: for how long it has been the same. */
  isFinal(title: string, observation: Observation, steadyMs: number): boolean;
  /** After so long in one stage, a pod is observed as it is. */
  readonly timeoutMs: number;
}

const namespace = 'default';
const pollMs = 500;

function manifest({ metadata, spec, ...rest }: Pod, nodeName: string): Pod {
  const withImages = (containers: readonly Container[] = []) =>
    containers.map((one) => ({ image: defaultImage, ...one }));
  return {
    ...rest,
    // The finalizer keeps its last status.
    metadata: { ...metadata, namespace, finalizers: ['balsa.io/test'] },
    spec: {
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      terminationGracePeriodSeconds: 200,
      ...spec,
      nodeName,
      containers: withImages(spec.containers),
      initContainers: withImages(spec.initContainers),
    },
  };
}

/** What `until` is matched against. */
export const factsOf = (pod: Pod, events: readonly Event[]): string[] => [
  `phase=${pod.status?.phase}`,
  ...(pod.status?.conditions ?? []).filter(({ status }) => status === 'True').map(({ type }) => type),
  ...events.map(({ reason = '' }) => reason),
  ...containerStatuses(pod).flatMap(({ name, state, restartCount }) => [
    `${name}=${state?.running ? 'running' : (state?.waiting ?? state?.terminated)?.reason}`,
    `${name}#${restartCount}`,
  ]),
];

/** Returns a map of the namespace's objects by name, which follows the API until `scope` ends. `onEvent` gets every version. */
export function follow<T extends KubernetesObject>(
  scope: Scope,
  client: ApiClient,
  resource: Resource<T>,
  onEvent: (object: T) => void = () => {},
): Map<string, T> {
  const objects = new Map<string, T>();
  const controller = new AbortController();
  const { signal } = controller;
  let resourceVersion: string | undefined;
  async function watch(): Promise<void> {
    for await (const { type, object } of client.watch(resource, { namespace, signal, resourceVersion })) {
      if (type === 'ERROR') resourceVersion = undefined;
      if (type === 'ADDED' || type === 'MODIFIED') objects.set(object.metadata.name!, object);
      else if (type === 'DELETED') objects.delete(object.metadata.name!);
      else continue;
      resourceVersion = String(Math.max(Number(resourceVersion ?? 0), Number(object.metadata.resourceVersion)));
      onEvent(object);
    }
  }
  const following = (async () => {
    while (!signal.aborted)
      await watch().catch((error: unknown) => {
        // On a busy machine the client gives up its connection.
        if (isApiError(error, 'ServiceUnavailable')) return delay(pollMs);
        if (!signal.aborted) throw error;
      });
  })();
  scope.teardown(() => {
    controller.abort();
    return following;
  });
  return objects;
}

interface Seen {
  readonly pods: ReadonlyMap<string, Pod>;
  readonly events: ReadonlyMap<string, Event>;
}

async function runCase(one: Case, lab: Lab, run: Run, seen: Seen): Promise<Observations> {
  const { name, until = ['Ready'], change } = one;
  const awaited = [...until, ...(change?.until ?? [])];
  const observations: Observations = new Map();

  async function settle(stage: string, patterns: readonly string[]): Promise<void> {
    const title = `${name} ${stage}`;
    const deadline = performance.now() + run.timeoutMs;
    let steady = { text: '', since: 0 };
    for (;;) {
      await delay(pollMs);
      const pod = seen.pods.get(name);
      if (pod === undefined) continue;
      const own = [...seen.events.values()].filter(({ involvedObject }) => involvedObject.uid === pod.metadata.uid);
      const facts = factsOf(pod, own);
      const missing = patterns.filter((pattern) => !facts.some((fact) => new RegExp(`^(${pattern})$`).test(fact)));
      const isLate = performance.now() > deadline;
      if (!isLate && (missing.length > 0 || !hasPrinted(pod, lab))) continue;
      const observation = observe(pod, own, awaited, stage === 'deleted', lab);
      const text = JSON.stringify(observation);
      if (text !== steady.text) steady = { text, since: performance.now() };
      if (!isLate && !run.isFinal(title, observation, performance.now() - steady.since)) continue;
      if (missing.length > 0)
        observation['never'] = { missing, events: [...new Set(own.map(({ message }) => message))] };
      observations.set(title, observation);
      return;
    }
  }

  await settle('started', until);
  if (change !== undefined) {
    for (const { subresource, ...patch } of change.patches)
      await lab.client.patch(pods, { namespace, name }, patch, { type: 'strategic', subresource });
    await settle('changed', change.until);
  }
  await lab.client.delete(pods, { namespace, name });
  if (!one.unsteady) await settle('deleted', ['phase=(Succeeded|Failed)']);
  return observations;
}

/** Returns a list for the uids of pods, whose cgroups are removed when `scope` ends. Call it before the lab starts. */
export function podCgroupsToRemove(scope: Scope): string[] {
  const uids: string[] = [];
  const cgroups = { systemd: usesSystemdCgroups(), cgroup2: hasCgroup2() };
  scope.teardown(async () => void (await Promise.all(uids.map((uid) => removePodCgroup(uid, cgroups)))));
  return uids;
}

/** Starts a node, takes each pod through its start, change and deletion, and removes the node. */
export function runCases(run: Run): Promise<Observations> {
  return withCleanUp(async (scope) => {
    const uids = podCgroupsToRemove(scope);
    const lab = await startLab(scope, run.side);
    for (const { pod } of run.cases)
      uids.push((await lab.client.create(pods, manifest(pod, lab.node.metadata.name!))).metadata.uid!);
    const seen = { pods: follow(scope, lab.client, pods), events: follow(scope, lab.client, events) };
    const results = await Promise.all(run.cases.map((one) => runCase(one, lab, run, seen)));
    return new Map(results.flatMap((observations) => [...observations]));
  });
}
