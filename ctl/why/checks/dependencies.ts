/** Follows a container to the Services that its settings name. */
import { isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { asNeeded, asWarning, type Cause, isFault, isRemark, isTrouble } from '../explanation.ts';
import { credentialDoubts } from '../implausible/credentials.ts';
import type { Doubt, Inspected } from '../implausible/doubt.ts';
import { isOwnService, resolveHost } from '../implausible/hosts.ts';
import { type HostUse, hostsIn } from '../settings/hosts.ts';
import { connectionFailure, quotes } from '../settings/log-errors.ts';
import { checkServicePolicies } from './network-policy.ts';
import { hasSelector, selectedPods } from './selector.ts';

/** A file with more hosts than this lists them, as that of a monitor does: the pod works without any one of them. */
const maxNeededInFile = 5;

/** A pod that has ended is judged as its successor will be. */
const asClient = (pod: Pod): Pod => ({ ...pod, status: { ...pod.status, phase: 'Running' } });

/** Returns the policies that keep the pod from the Service, or else the causes of the Service at the port in use. */
function followService(port: number | undefined, service: Service, { pod, walk }: Inspected): readonly Cause[] {
  const { ports: all = [], clusterIP, type } = service.spec;
  const ports = all.some((one) => one.port === port) ? all.filter((one) => one.port === port) : all;
  // How the Service is exposed to the outside is nothing to this client.
  const inside = {
    type: type === 'ExternalName' ? type : 'ClusterIP',
    clusterIP: clusterIP === 'None' ? 'None' : undefined,
  };
  const narrowed = { ...service, spec: { ...service.spec, ...inside, ports } } as Service;
  const behind = pod.status?.podIP && hasSelector(service) ? (selectedPods(service, walk.facts) ?? []) : [];
  const blocked = checkServicePolicies(narrowed, behind, { ...walk, client: asClient(pod) });
  // Without a port, the client needs only one of them.
  if (blocked.length > 0 && blocked.length >= ports.length) return blocked;
  return walk.once(`${service.metadata.namespace}/${service.metadata.name}:${port}`, () => walk.follow(narrowed));
}

/** Charts name the Services of parts that are switched off, so a client that shows no harm only gets a warning. */
function causesThrough(use: HostUse, service: Service, isNeeded: boolean, inspected: Inspected): Cause[] {
  const { pod, suspicion, complaints } = inspected;
  const isHarmed = !isPodReady(pod) || suspicion !== undefined || complaints.some((line) => quotes(line, use.host));
  return followService(use.port, service, inspected)
    .map((one) => (one.id === 'ScaledToZero' ? asWarning(one) : one))
    .filter((one) => isTrouble(one) || isRemark(one) || (one.level === 'waiting' && !isPodReady(pod)))
    .map((one) => {
      if (isNeeded && isHarmed) return asNeeded(one);
      return isFault(one) ? asWarning(one) : one;
    });
}

/** A host may be built into the image. Then only the log names the Service, by its address or as `name:port`. */
function loggedServices({ pod, complaints, suspicion, walk }: Inspected): Service[] {
  const log = suspicion && complaints.filter((line) => connectionFailure.test(line)).join('\n');
  if (!log) return [];
  return (walk.facts.list(services, { namespace: pod.metadata.namespace, quiet: true }) ?? []).filter(
    ({ metadata: { name }, spec: { clusterIP = '', ports = [] } }) =>
      (clusterIP !== 'None' && quotes(log, clusterIP)) || ports.some(({ port }) => quotes(log, `${name}:${port}`)),
  );
}

const isInList = ({ setting: { type, source, key } }: HostUse, all: readonly HostUse[]): boolean =>
  (type === 'file' || type === 'entry') &&
  all.filter(({ setting }) => setting.source === source && setting.key === key).length > maxNeededInFile;

const softened = (doubt: Doubt): Doubt =>
  doubt.weight === 'proven' || doubt.weight === 'odd' ? { ...doubt, weight: 'likely' } : doubt;

export function checkDependencies(inspected: Inspected): { doubts: Doubt[]; causes: Cause[] } {
  const { pod, settings, suspicion } = inspected;
  const result = { doubts: [] as Doubt[], causes: [] as Cause[] };
  const aliases = pod.spec.hostAliases?.flatMap(({ hostnames = [] }) => hostnames) ?? [];
  const uses = hostsIn(settings, pod.metadata.namespace ?? '').filter(({ host }) => !aliases.includes(host));
  for (const use of uses) {
    const { service, doubts } = resolveHost(use, inspected);
    const isListed = isInList(use, uses);
    result.doubts.push(...(isListed ? doubts.map(softened) : doubts));
    if (!service || isOwnService(service, inspected) || doubts.some(({ weight }) => weight !== 'possible')) continue;
    const isNeeded = !isListed && (use.isSurelyHost || use.port !== undefined || use.setting.type !== 'variable');
    if (!isNeeded && suspicion === undefined) continue;
    result.causes.push(...causesThrough(use, service, isNeeded, inspected));
    result.doubts.push(...credentialDoubts(service, inspected));
  }
  for (const service of loggedServices(inspected)) {
    const isInSettings = uses.some(({ host }) => host.split('.')[0] === service.metadata.name);
    if (isInSettings || !hasSelector(service) || isOwnService(service, inspected)) continue;
    result.causes.push(...followService(undefined, service, inspected).map(asNeeded).filter(isFault));
  }
  return result;
}
