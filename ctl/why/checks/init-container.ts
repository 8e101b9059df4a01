import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import { matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { namespaces, pods, services } from '../../../daemon/apimachinery/types/resources.ts';
import { type Finding, isNote } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { withoutSecretValues } from '../secret-values.ts';
import type { Check, Walk } from '../walk.ts';
import { age, commandFor, since, some } from '../words.ts';
import { checkServicePolicies } from './network-policy.ts';
import { changeTemplate } from './pod-owner.ts';

/** An init container that has run this long is stuck, even if nothing says why. */
const finishingMs = 600_000;
/** Where many pods wait for each other, the ways between them multiply with each step. */
const maxDepth = 6;
const maxScriptLength = 10_000;

/** How scripts name what they wait for. The groups are the host and the port. */
const waits = [
  /(?:^|[;&|(!\n]|\b(?:until|while|do|if)|-c) {0,20}(?:nslookup|getent a?hosts|dig|ping|nc|ncat)(?: +[-+]\S+(?: +\d+)?){0,6} +([a-z][a-z\d.-]*)(?: +(\d+))?(?=[\s;&|)]|$)/g,
  /\b(?:pg_isready|psql|mysql|mysqladmin|redis-cli|mongosh)\b[^;&|\n]{0,100}? (?:-h ?|--host[= ])([a-z][a-z\d.-]*)(?=[\s;&|)]|$)/g,
  /(?:\b(?:https?|tcp):\/\/|\bwait-for[\w.-]{0,10} +(?=[\w.-]+:))([a-z][a-z\d.-]*)(?::(\d+))?(?=[\s;&|)/]|$)/g,
  /\/dev\/tcp\/([a-z][a-z\d.-]*)\/(\d+)/g,
];

export function awaitedHosts(
  { command = [], args = [], env = [] }: Container,
  namespace: string,
): { host: string; port?: number }[] {
  const script = [...command, ...args]
    .join(' ')
    .slice(0, maxScriptLength)
    .replace(/\$\(cat \S*serviceaccount\/namespace\)/g, namespace)
    .replace(
      /\$(?:[({](\w+)[)}]|(\w+))/g,
      (whole, enclosed, bare) => env.find(({ name }) => name === (enclosed ?? bare))?.value ?? whole,
    )
    .replace(/["']/g, '');
  return waits.flatMap((pattern) =>
    [...script.matchAll(pattern)].map(([, host = '', port]) => ({ host, ...(port && { port: Number(port) }) })),
  );
}

function checkAwaited(pod: Pod, title: string, host: string, port: number | undefined, walk: Walk): readonly Finding[] {
  const { facts } = walk;
  const [name = '', namespace = pod.metadata.namespace ?? '', svc] = host.split('.');
  const isService =
    svc === undefined
      ? namespace === pod.metadata.namespace || facts.get(namespaces, undefined, namespace, { quiet: true })
      : svc === 'svc';
  const isLocal = host === 'localhost' || pod.spec.hostAliases?.some(({ hostnames }) => hostnames?.includes(host));
  const service = isService && !isLocal ? facts.get(services, namespace, name, { optional: true }) : undefined;
  if (service === undefined) return [];
  const found = { id: 'InitWaits', severity: 'fault' } as const;
  const waitsFor = `${title} waits for Service ${name}`;
  if (service === null) {
    const hint = didYouMean(name, namesOf(facts, services, namespace));
    const step = hint
      ? changeTemplate(pod, walk, "correct the name in the init container's command")
      : {
          next: `create Service ${name} in namespace ${namespace}, and the pods behind it; the pod then starts by itself`,
        };
    return [{ ...found, summary: `${waitsFor}, which does not exist${hint}`, ...step }];
  }
  const { selector, ports = [], clusterIP } = service.spec;
  if (port !== undefined && clusterIP && clusterIP !== 'None' && !ports.some((one) => one.port === port)) {
    const next = `wait for one of the Service's ports: ${some(ports.map((one) => one.port))}`;
    return [
      { ...found, summary: `${waitsFor} on port ${port}, which it does not have`, ...changeTemplate(pod, walk, next) },
    ];
  }
  if (selector && namespace === pod.metadata.namespace && matchLabels(selector).matches(pod.metadata.labels)) {
    const next = "unless it waits for another replica, remove the wait, or narrow the Service's selector";
    return [{ ...found, severity: 'waiting', summary: `${waitsFor}, which selects this very pod`, next }];
  }
  if (!facts.thorough || walk.depth() > maxDepth) return [];
  const behind = (clusterIP && selector && facts.list(pods, { namespace, labels: matchLabels(selector) })) || [];
  const awaited = { ...service, spec: { ...service.spec, ports: ports.filter((one) => one.port === port) } };
  const blocked = checkServicePolicies(awaited, behind, { ...walk, client: pod });
  const causes = (blocked.length > 0 ? blocked : walk.follow(service)).filter((cause) => !isNote(cause) || cause.warns);
  // A Service without endpoints harms whoever waits for it.
  return causes.map((cause) =>
    ['ScaledToZero', 'NoEndpoints'].includes(cause.id) ? { ...cause, severity: 'fault', warns: undefined } : cause,
  );
}

/** An init container that runs, and what it waits for. */
export const checkRunningInit: Check<Pod> = (pod, walk) => {
  const { facts } = walk;
  const status = pod.status?.initContainerStatuses?.find(({ state, ready }) => state?.running && !ready);
  const spec = pod.spec.initContainers?.find(({ name }) => name === status?.name);
  if (spec === undefined || isSidecar(spec)) return undefined;
  const title = `init container ${spec.name}`;
  const hosts = awaitedHosts(spec, pod.metadata.namespace ?? '');
  const causes = hosts.flatMap(({ host, port }) => checkAwaited(pod, title, host, port, walk));
  if (causes.some(({ id, severity }) => id === 'InitWaits' && severity === 'fault')) return causes;
  const startedAt = status?.state?.running?.startedAt;
  const names = some(hosts.map(({ host }) => host));
  const summary = `${title} has not finished${names && `: it waits for ${names}`}`;
  if (causes.some(({ severity }) => severity === 'fault'))
    return [...causes, { id: 'InitWaits', severity: 'note', summary }];
  const log = facts.logTail(pod, spec.name, false) ?? [];
  const finding: Finding = {
    id: 'Starting',
    severity: since(startedAt, facts) > finishingMs ? 'fault' : 'waiting',
    summary,
    evidence: [`running for ${age(startedAt, facts)}`, ...log.map((line) => `  ${line}`)],
    next: `${names ? `make ${names} answer this pod; its own containers start only afterwards` : 'it must exit before the other containers start; if it is meant to keep running, give it restartPolicy: Always'}. Its log shows how far it is`,
    command: commandFor(pod, 'balsactl logs', pod.metadata.name, '-c', spec.name),
  };
  return [withoutSecretValues(finding, pod, facts), ...causes];
};
