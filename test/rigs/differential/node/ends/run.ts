import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isPodReady, isPodTerminal } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Job } from '../../../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { jobs, pods, resourcequotas } from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import { withCleanUp } from '../../../../bench/common/clean-up.ts';
import { containerStatuses, type Observation } from '../observe.ts';
import { follow, type Observations, podCgroupsToRemove, type Run } from '../run.ts';
import { type EndsNode, startEndsNode } from './node.ts';
import { type History, journalOf, observe, remember, type Stage } from './observe.ts';
import { controlDirectory, namespace, type Owner, owners, podSpecOf } from './pods.ts';
import { nodePlans, type Step, type Way } from './ways.ts';

export const recordingOf = (nodeName: string): string => `node-ends-${nodeName}`;

const pollMs = 250;
const everyOwner = ['bare', 'replicaset', 'statefulset', 'daemonset', 'job'] as const;

interface Case {
  /** `<way>-<owner>`: the name of the owner, and the label `app` of its pod. */
  readonly name: string;
  readonly way: Way;
  readonly owner: Owner;
}

interface World {
  readonly run: Omit<Run, 'cases'>;
  readonly node: EndsNode;
  readonly histories: ReadonlyMap<string, History>;
  readonly pods: ReadonlyMap<string, Pod>;
  readonly jobs: ReadonlyMap<string, Job>;
}

const casesOf = ({ ways }: Step): Case[] =>
  Object.entries(ways).flatMap(([title, way]) =>
    (way.owners ?? everyOwner).map((kind) => ({ name: `${title}-${kind}`, way, owner: owners[kind] })),
  );

/** Resolves when the pod runs, and its containers have set their traps. */
async function create({ name, way, owner }: Case, { node, histories, run }: World): Promise<void> {
  mkdirSync(controlDirectory(name), { recursive: true });
  writeFileSync(join(controlDirectory(name), 'journal'), '');
  const spec = podSpecOf(name, node.node.metadata.name!, owner, way);
  const object = owner.object(name, spec);
  if (owner.resource !== undefined) await node.client.create(owner.resource, object);
  else writeFileSync(join(node.manifests, `${name}.json`), JSON.stringify(object));
  const wanted = way.running ?? [...spec.initContainers!, ...spec.containers].map((one) => one.name);
  const runs = (pod: Pod, container: string): boolean =>
    journalOf(name).includes(`${container} starts`) &&
    containerStatuses(pod).some(
      (one) => one.name === container && one.state?.running && (one.ready || way.running || way.app?.startupProbe),
    );
  const isUp = (): boolean => histories.has(name) && wanted.every((one) => runs(histories.get(name)!.last, one));
  await eventually(`${name} runs`, isUp, 3 * run.timeoutMs);
}

/** Replacements would only add load. */
async function forbidNewPods({ client }: EndsNode): Promise<void> {
  const metadata = { namespace, name: 'no-pods' };
  await client.create(resourcequotas, { metadata, spec: { hard: { pods: '0' } } });
  await eventually('the quota is in force', async () => (await client.get(resourcequotas, metadata)).status?.hard);
}

const hasEndedOrRestarted = (pod: Pod): boolean =>
  isPodTerminal(pod) || (isPodReady(pod) && containerStatuses(pod).some(({ restartCount }) => restartCount > 0));

async function settle({ name, way }: Case, stage: Stage, world: World): Promise<[string, Observation]> {
  const { run, histories, node } = world;
  const title = `${name} ${stage}`;
  const deadline = performance.now() + run.timeoutMs;
  let steady = { text: '', since: 0 };
  for (;;) {
    await delay(pollMs);
    const history = histories.get(name)!;
    const { last } = history;
    const isInApi = world.pods.get(last.metadata.name!)?.metadata.uid === last.metadata.uid;
    const hasEnded = !isInApi || (last.metadata.deletionTimestamp === undefined && hasEndedOrRestarted(last));
    const isReached = stage === 'stopping' ? journalOf(name).some((line) => line.endsWith('SIGTERM')) : hasEnded;
    const seen = observe(stage, { name, last, isInApi, job: world.jobs.get(name), calls: node.calls });
    const ready = last.status?.conditions?.find(({ type }) => type === 'Ready')?.status;
    if (!isReached || ready !== (way.ready?.[stage] ?? ready)) seen['never'] = stage;
    // Upstream does that for a moment, by chance.
    if (history.wasTerminalWhileRunning && run.side === 'balsa')
      seen['fault'] = 'a terminal phase with a running container';
    const text = JSON.stringify(seen);
    if (text !== steady.text) steady = { text, since: performance.now() };
    if (performance.now() > deadline || run.isFinal(title, seen, performance.now() - steady.since))
      return [title, seen];
  }
}

async function watchEnd(one: Case, world: World): Promise<[string, Observation][]> {
  const { name, way } = one;
  const first = await settle(one, way.isAbrupt ? 'killed' : 'stopping', world);
  writeFileSync(join(controlDirectory(name), 'gate'), '');
  return way.isAbrupt ? [first] : [first, await settle(one, 'ended', world)];
}

/** Starts one of the nodes of `nodePlans`, takes it through its steps, and removes it. */
export function runEnds(nodeName: string, run: Omit<Run, 'cases'>): Promise<Observations> {
  return withCleanUp(async (scope) => {
    const { threshold, steps } = nodePlans[nodeName]!;
    const cgroups = podCgroupsToRemove(scope);
    const node = await startEndsNode(scope, run.side, threshold);
    scope.teardown(() => {
      const own = node.calls.runPodSandbox.map(({ request }) => request.config!.metadata!.uid);
      cgroups.push(...new Set(own));
    });
    const histories = new Map<string, History>();
    const world: World = {
      run,
      node,
      histories,
      pods: follow(scope, node.client, pods, (pod) => remember(histories, pod)),
      jobs: follow(scope, node.client, jobs),
    };
    const ownCases = (step: Step): Case[] =>
      casesOf(step).filter(({ way }) => run.side === 'balsa' || !way.isUnrecorded);
    await Promise.all(steps.flatMap(ownCases).map((one) => create(one, world)));
    await forbidNewPods(node);
    const observations: [string, Observation][] = [];
    for (const step of steps) {
      const cases = ownCases(step);
      const begin = () =>
        Promise.all(cases.map(({ name, way }) => way.begin?.({ node, name, pod: histories.get(name)!.last })));
      await (step.act?.(node, begin) ?? begin());
      observations.push(...(await Promise.all(cases.map((one) => watchEnd(one, world)))).flat());
    }
    return new Map(observations);
  });
}
