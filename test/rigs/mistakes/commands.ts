// Runs the commands that an answer offers, and looks for harm.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { persistentvolumeclaims, persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import type { Answer } from './answers.ts';
import { idOf, isServer, type Manifest, resourceOf, templateOf } from './applications.ts';
import { send, settle, startJobs } from './end-to-end.ts';
import type { Installation } from './installation.ts';

export interface CommandRun {
  readonly command: string;
  /** What it said, if it failed. */
  readonly error?: string;
  readonly harm: readonly string[];
  readonly mends: boolean;
}

const onlyReads =
  /^\S+ (get|describe|logs|events|history|why|status|top|doctor|explain|trace|diff|auth|exec|list|(rollout|volume|node) (status|history|list))\b/;
const needsUser = /^\S+ edit\b|<[a-z][\w -]*>|\.\.\./i;

const changingCommands = ({ causes }: Answer): string[] =>
  [...new Set(causes.map(({ command = '' }) => command))].filter(
    (command) => /^(kubectl|balsactl|helm) /.test(command) && !onlyReads.test(command) && !needsUser.test(command),
  );

const isReady = ({ status }: Manifest): boolean =>
  status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');

/** Says which workloads have a ready pod, and who answers for each Service. */
function servers({ cluster, namespace, mistake }: Installation): { good: string[]; bad: string[] } {
  const workloads = mistake.right.filter(isServer);
  const workloadOf = (pod: string) => workloads.find(({ metadata }) => pod.startsWith(`${metadata.name}-`));
  const ready = cluster.list('pods', namespace).filter(isReady);
  const good = ready
    .flatMap(({ metadata }) => workloadOf(metadata.name) ?? [])
    .map((one) => `${idOf(one)} has a ready pod`);
  const bad: string[] = [];
  for (const { metadata, endpoints, ports } of cluster.list('endpointslices', namespace)) {
    const id = `service/${metadata.labels['kubernetes.io/service-name']}`;
    const selector = mistake.right.find((object) => idOf(object) === id)?.spec.selector;
    for (const { conditions, targetRef } of (selector && endpoints) ?? []) {
      const workload = workloadOf(targetRef.name);
      if (workload === undefined || !conditions.ready) continue;
      const { metadata, spec } = templateOf(workload);
      if (!ports?.some(({ port }) => port === spec.containers[0].ports[0].containerPort)) continue;
      const isMeant = Object.entries(selector).every(([key, value]) => metadata.labels[key] === value);
      (isMeant ? good : bad).push(`${id} is answered by ${idOf(workload)}`);
    }
  }
  return { good, bad };
}

/** Returns a file in the volume of each bound claim. */
async function markerFiles({ cluster: { client }, namespace }: Installation): Promise<string[]> {
  const { items } = await client.list(persistentvolumeclaims, { namespace });
  const bound = items.filter(({ metadata, status }) => status.phase === 'Bound' && !metadata.deletionTimestamp);
  const volumes = await Promise.all(bound.map(({ spec }) => client.get(persistentvolumes, { name: spec.volumeName })));
  return volumes.map(({ spec }) => join((spec.local ?? spec.hostPath).path, 'marker'));
}

/** `good` must stay true, and `bad` must not become true. */
async function factsOf(installation: Installation): Promise<{ good: string[]; bad: string[] }> {
  const { cluster, namespace, mistake } = installation;
  const { good, bad } = servers(installation);
  for (const request of mistake.application.requests) {
    const reply = await send(installation, request);
    if (reply === 'right') good.push(`${request.to}${request.path} answers`);
    if (reply === 'foreign') bad.push(`${request.to}${request.path} has another application's content`);
  }
  for (const object of mistake.right) {
    const { items } = await cluster.client.list(resourceOf(object), {
      namespace,
      fieldSelector: `metadata.name=${object.metadata.name}`,
    });
    // A Job can only be corrected by replacing it.
    if (items.some(({ metadata }) => !metadata.deletionTimestamp) && object.kind !== 'Job')
      good.push(`${idOf(object)} exists`);
  }
  for (const file of await markerFiles(installation)) if (existsSync(file)) good.push(`${file} exists`);
  return { good, bad };
}

/** Runs the commands in turn, and compares the application after each with what it was before the first. */
export async function runCommands(installation: Installation, answer: Answer): Promise<CommandRun[]> {
  const commands = changingCommands(answer);
  if (commands.length === 0) return [];
  for (const file of await markerFiles(installation)) writeFileSync(file, '');
  const first = await factsOf(installation);
  // What comes and goes in a crash loop is not the command's doing.
  const steady = first.good.filter((fact) => fact.endsWith(' exists') || !hasRestarts(installation, fact));
  async function findHarm(): Promise<string[]> {
    await delay(1000);
    const { good, bad } = await factsOf(installation);
    const lost = steady.filter((fact) => !good.includes(fact)).map((fact) => `no longer: ${fact}`);
    return [...new Set([...lost, ...bad.filter((fact) => !first.bad.includes(fact))])];
  }
  const runs: CommandRun[] = [];
  for (const command of commands) {
    const line = command.replace(/\bbalsactl undo\b/g, '$& --yes');
    const { code, stdout, stderr } = await installation.cluster.run(['sh', '-c', line]);
    await startJobs(installation);
    const mends = (await settle(installation)) === undefined;
    // A request may time out on a busy machine, but harm stays.
    const harm = await lastAnswer(findHarm, (found) => found.length === 0, 10_000);
    runs.push({ command, harm, mends, ...(code === 0 ? {} : { error: (stderr || stdout).trim() }) });
  }
  return runs;
}

/** Whether a pod has restarted whose workload the fact names. A request depends on all workloads. */
function hasRestarts({ cluster, namespace }: Installation, fact: string): boolean {
  const workload = /(?:deployment|statefulset|daemonset)\/(\S+)/.exec(fact)?.[1] ?? '';
  return cluster
    .list('pods', namespace)
    .some(
      ({ metadata, status }) =>
        metadata.name.startsWith(workload) && status.containerStatuses?.some(({ restartCount }) => restartCount > 1),
    );
}
