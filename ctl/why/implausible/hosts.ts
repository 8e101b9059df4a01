/** A host in a container's settings, against the Services: whether one has that name, that port and that pod. */
import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import type { Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { namespaces, services } from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { topOwner, workloadsIn } from '../checks/pod-owner.ts';
import { selectedPods, selects } from '../checks/selector.ts';
import type { Facts } from '../facts.ts';
import { didYouMean, namesOf, namespacesWith } from '../near-miss.ts';
import type { HostUse } from '../settings/hosts.ts';
import { quotes } from '../settings/log-errors.ts';
import { originOf } from '../settings/settings.ts';
import { shortName, some } from '../words.ts';
import { type Doubt, type Doubts, type Inspected, logged } from './doubt.ts';

const quiet = { quiet: true };

interface Target {
  readonly name: string;
  readonly namespace: string;
  /** The host is one pod under the Service. */
  readonly hostname?: string | undefined;
}

/** The Service that the cluster's DNS would take a host for. Undefined for a host outside the cluster. */
function targetOf(host: string, home: string, facts: Facts): Target | undefined {
  const labels = host.split('.');
  const svc = labels.indexOf('svc');
  if (svc >= 2) return { name: labels[svc - 2]!, namespace: labels[svc - 1]!, hostname: labels[svc - 3] };
  const [first = '', second, third] = labels;
  if (second === undefined) return { name: first, namespace: home };
  const asPod = { name: second, namespace: home, hostname: first };
  if (third !== undefined) return labels.length === 3 && third === home ? asPod : undefined;
  if (second === home || facts.get(namespaces, undefined, second, quiet)) return { name: first, namespace: second };
  const isNumbered = /-\d+$/.test(first) && second.length > 3;
  return isNumbered || (second.includes('-') && facts.get(services, home, second, quiet)) ? asPod : undefined;
}

/** One use of a host, with the words that every doubt about it has. */
interface Mention extends HostUse {
  readonly inspected: Inspected;
  /** An init container uses it, so the pod cannot start without it. */
  readonly isAwaited: boolean;
  /** The container's log complains of it. */
  readonly isLogged: boolean;
  /** The beginning of a summary. */
  readonly subject: string;
  readonly found: Pick<Doubt, 'id' | 'object'> & { readonly evidence: readonly (string | undefined)[] };
}

function mentionOf(use: HostUse, inspected: Inspected): Mention {
  const { pod, container, complaints } = inspected;
  const { host, setting } = use;
  const isAwaited = pod.spec.initContainers?.includes(container) === true && !isSidecar(container);
  const line = complaints.find((one) => quotes(one, setting.isSecret && setting.text === host ? '[secret]' : host));
  const named = isAwaited && !host.includes('.') ? `Service ${host}` : `the host ${host}`;
  const verb = isAwaited ? `init container ${container.name} waits for` : `its ${originOf(setting)} names`;
  return {
    ...use,
    inspected,
    isAwaited,
    isLogged: line !== undefined,
    subject: `${verb} ${setting.isSecret ? 'a host' : named}`,
    found: {
      id: isAwaited ? 'InitWaits' : 'MissingService',
      evidence: [isAwaited ? `by its ${originOf(setting)}` : undefined, logged(line)],
      object: setting.source,
    },
  };
}

/** `isBorneOut`: the cluster has something that was likely meant. */
function weightOfMissing({ host, isSurelyHost, isAwaited, isLogged }: Mention, isBorneOut: boolean): Doubt['weight'] {
  if (!isSurelyHost && !host.includes('.svc')) return 'likely';
  // A public name such as shop.dev also looks like a Service, once there is a namespace dev.
  const mayBePublic = host.split('.').length === 2 && !host.includes('-') && !isLogged;
  if (isAwaited || (isBorneOut && !mayBePublic)) return 'proven';
  return isLogged ? 'odd' : 'remarkable';
}

function withoutService(mention: Mention, { name, namespace }: Target): Doubts {
  const { host, setting, subject, found, isSurelyHost, isAwaited, isLogged } = mention;
  const { pod, container, walk } = mention.inspected;
  const { facts } = walk;
  if (pod.spec.containers.some((one) => one.name === host && one !== container)) {
    const summary = `${subject}, which is a container of the same pod, not a host name`;
    return isSurelyHost
      ? [{ ...found, id: 'SuspectVariable', weight: 'odd', summary, next: 'write localhost instead' }]
      : [];
  }
  const names = namesOf(facts, services, namespace);
  const typo = typoOf(name, names);
  if (!isSurelyHost && !host.includes('.svc') && !typo && !isLogged) return [];
  const namesake = workloadsIn(namespace, facts, quiet).find(({ metadata }) => metadata?.name === name);
  // A program is often told its own name.
  if (namesake && !isLogged && topOwner(pod, facts).metadata?.uid === namesake.metadata?.uid) return [];
  const places = namespacesWith(facts, services, name);
  const lack = `but namespace ${namespace} has no ${setting.isSecret ? 'such Service' : `Service ${name}`}`;
  const hint = typo ? `; did you mean ${typo}?` : didYouMean(name, names);
  const elsewhere = `Service ${name} is in namespace ${some(places)}: its name from here is ${name}.${places[0]}`;
  return {
    ...found,
    weight: weightOfMissing(mention, Boolean(typo ?? namesake) || (places.length > 0 && host !== name)),
    summary: `${subject}, ${isAwaited && host === name ? 'which does not exist' : lack}${hint}`,
    missing: setting.isSecret ? undefined : { kind: 'Service', name },
    evidence: [
      ...found.evidence,
      namesake && `${namesake.kind} ${name} exists, but only a Service gives its pods a name`,
      places.length > 0 && !setting.isSecret ? elsewhere : undefined,
    ],
    next: 'correct the host, or create the Service',
  };
}

/** A name outside the cluster that is nearly the full name of a Service. */
function misspeltDomain({ host, subject, found, inspected: { pod, walk } }: Mention): Doubts {
  const { namespace } = pod.metadata;
  const [name = ''] = host.split('.');
  const meant = typoOf(
    host,
    ['', '.svc', '.svc.cluster.local'].map((domain) => `${name}.${namespace}${domain}`),
  );
  if (meant === undefined || !walk.facts.get(services, namespace, name, quiet)) return [];
  return {
    ...found,
    weight: 'odd',
    summary: `${subject}, which no Service has; did you mean ${meant}?`,
    next: 'correct the host',
  };
}

export const isOwnService = (service: Service, { pod }: Inspected): boolean =>
  service.metadata.namespace === pod.metadata.namespace && selects(service, pod);

function weightOfPort({ inspected, setting, isLogged, isSurelyHost }: Mention, service: Service): Doubt['weight'] {
  // Clients of a headless Service connect to whatever port they like.
  if (service.spec.clusterIP === 'None') return 'possible';
  // A program's own URL may be that of a proxy in front of it.
  if (isOwnService(service, inspected)) return isLogged || setting.type === 'file' ? 'likely' : 'possible';
  return isSurelyHost ? 'proven' : 'odd';
}

function withoutPort(mention: Mention, service: Service): Doubts {
  const { port, portSetting, setting, subject, found, isAwaited } = mention;
  const { ports = [], clusterIP, type } = service.spec;
  const numbers = ports.map((one) => one.port);
  const isTarget = ports.some(({ targetPort }) => targetPort === port);
  if (port === undefined || type === 'ExternalName' || ports.length === 0) return [];
  if (numbers.includes(port) || (clusterIP === 'None' && isTarget)) return [];
  const { name } = service.metadata;
  const by = portSetting ? `, by ${originOf(portSetting)}` : '';
  const target = `${port} is its targetPort, but clients must use the Service's port`;
  return {
    id: isAwaited ? 'InitWaits' : 'MissingServicePort',
    weight: weightOfPort(mention, service),
    summary: `${subject} on port ${port}${by}, but Service ${name} has the port ${some(numbers, 8)}`,
    evidence: [...found.evidence, isTarget ? target : undefined],
    next: `use one of the Service's ports: ${some(numbers, 8)}; or correct spec.ports of service/${name}`,
    object: (portSetting ?? setting).source,
  };
}

/** A pod has a name of its own only under the Service that is its subdomain, which a StatefulSet takes from its serviceName. */
function withoutPod({ subject, found, inspected }: Mention, { hostname }: Target, service: Service): Doubts {
  const { facts } = inspected.walk;
  const { name } = service.metadata;
  // SRV records and addresses with dashes are names too.
  if (hostname === undefined || /^_|^\d+-\d+-/.test(hostname) || service.spec.selector === undefined) return [];
  const behind = selectedPods(service, facts) ?? [];
  const named = behind.find(({ metadata, spec }) => (spec.hostname ?? metadata.name) === hostname);
  if (behind.length === 0 || named?.spec.subdomain === name) return [];
  if (named === undefined) {
    const names = behind.map(({ metadata }) => metadata.name ?? '');
    const summary = `${subject}, but the pods of Service ${name} are ${some(names)}`;
    // A later replica may be yet to come.
    return [{ ...found, weight: typoOf(hostname, names) ? 'proven' : 'likely', summary, next: 'correct the host' }];
  }
  const owner = shortName(topOwner(named, facts));
  const has = named.spec.subdomain ? `the serviceName ${named.spec.subdomain}` : 'no serviceName';
  const summary = `${subject}, but ${owner} has ${has}, so its pods have no names under Service ${name}`;
  const next = `create ${owner} again with that serviceName, or use the name of the Service`;
  return [{ ...found, weight: 'proven', summary, next }];
}

/** Returns the Service that a host leads to, if there is one, and what is wrong with the host. */
export function resolveHost(use: HostUse, inspected: Inspected): { service?: Service; doubts: Doubt[] } {
  const { facts } = inspected.walk;
  const mention = mentionOf(use, inspected);
  const target = targetOf(use.host, inspected.pod.metadata.namespace ?? '', facts);
  if (target === undefined) return { doubts: [misspeltDomain(mention)].flat() };
  const service = facts.get(services, target.namespace, target.name, quiet);
  if (!service) return { doubts: service === null ? [withoutService(mention, target)].flat() : [] };
  return { service, doubts: [withoutPort(mention, service), withoutPod(mention, target, service)].flat() };
}
