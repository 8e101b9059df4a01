import { isOurs, proxySettingsOf } from '../../../daemon/apimachinery/ingress-class.ts';
import { splitKey } from '../../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Event } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress } from '../../../daemon/apimachinery/types/networking-v1.ts';
import {
  configmaps,
  ingressclasses,
  ingresses,
  networkpolicies,
  secrets,
  services,
} from '../../../daemon/apimachinery/types/resources.ts';
import { shareAnnotation } from '../../../daemon/haproxy/host-sharing.ts';
import { readHostRecord } from '../../../daemon/ingress/host-owners.ts';
import { ingressRouting } from '../../../daemon/ingress/routing.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { stepForReason } from '../advice.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Check, Walk } from '../walk.ts';
import { lastEdited } from '../words.ts';

export const addressesOf = ({ status }: Ingress): string[] =>
  status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname ?? '') ?? [];

const hostsOf = ({ spec }: Ingress) => spec.rules?.map(({ host }) => host) ?? [];

function hasSamePolicies(_: Ingress, { facts }: Walk, event: Event): boolean {
  const policies = facts.list(networkpolicies);
  return policies === undefined || (policies.length > 0 && policies.every((one) => lastEdited(one) <= lastSeen(event)));
}

function sharesHost(ingress: Ingress, { facts }: Walk, { related }: Event): boolean {
  const { kind, namespace = '', name, fieldPath } = related ?? {};
  const sharing = fieldPath && shareAnnotation;
  if (kind !== undefined && (kind !== 'Ingress' || sharing)) {
    const rivals: readonly KubernetesObject[] | undefined =
      kind === 'Ingress'
        ? facts.list(ingresses, { namespace })
        : facts.listByName(`${kind.toLowerCase()}s.gateway.networking.k8s.io`, namespace);
    const hasShared = ({ metadata }: KubernetesObject): boolean =>
      (metadata?.annotations?.[sharing ?? ''] ?? '')
        .split(/[\s,]+/)
        .some((one) => one === '*' || one === ingress.metadata.namespace);
    return rivals?.some((rival) => rival.metadata?.name === name && !hasShared(rival)) ?? true;
  }
  const hosts = hostsOf(ingress);
  const others = facts.list(ingresses)?.filter(({ metadata }) => metadata.uid !== ingress.metadata.uid);
  return others?.some((other) => hostsOf(other).some((host) => hosts.includes(host))) ?? false;
}

/** The proxy's warnings, each with the test whether it still holds for an Ingress that has not changed since. */
const warnings: Readonly<Record<string, (ingress: Ingress, walk: Walk, event: Event) => boolean>> = {
  HostConflict: sharesHost,
  PathConflict: sharesHost,
  DeniedByNetworkPolicy: hasSamePolicies,
  InvalidPath: () => true,
  RouteClosed: () => true,
  UnsupportedBackend: () => true,
  RejectedByHAProxy: () => true,
  PortUnavailable: (ingress) => addressesOf(ingress).length === 0,
  NoIngressNode: (ingress) => addressesOf(ingress).length === 0,
  NotServed: (ingress) => addressesOf(ingress).length === 0,
};

/** The problems that follow from an Ingress and its namespace alone. */
const computed =
  /^(InvalidPath|RouteClosed|UnsupportedBackend|LiteralPath|PlainHTTP|(Invalid|Unsupported)Annotation|InvalidAuthSecret|MissingAuthCA|CanaryWithoutMain|NoPaths|DefaultBackendIgnored)$/;

/** Whether the checks of an Ingress decide for themselves if a warning of this reason holds. */
export const isJudgedForIngress = (reason: string): boolean =>
  Object.hasOwn(warnings, reason) ||
  computed.test(reason) ||
  /^(Service(Port)?NotFound|InvalidTLSSecret|Certificate\w+|NoController|NoAddress)$/.test(reason);

interface Problem {
  readonly reason?: string;
  readonly message?: string;
}

/** Runs the proxy's own rules: it reports a problem only once, and that event expires. Undefined if their input is not known. */
function presentProblems(ingress: Ingress, facts: Facts): Problem[] | undefined {
  const { namespace, uid } = ingress.metadata;
  const classes = facts.thorough ? facts.list(ingressclasses, { quiet: true }) : undefined;
  const all = classes && facts.list(ingresses, { namespace, quiet: true });
  if (classes === undefined || all === undefined || !isOurs(ingress, classes)) return undefined;
  let isKnown = true;
  const read = <T extends KubernetesObject>(resource: Resource<T>, key: string): T | undefined => {
    const found = facts.get(resource, namespace, splitKey(key).name, { quiet: true });
    isKnown &&= found !== undefined;
    return found ?? undefined;
  };
  const hosts = hostsOf(ingress);
  const neighbours = all.filter(
    (one) => one.metadata.uid !== uid && isOurs(one, classes) && hostsOf(one).some((host) => hosts.includes(host)),
  );
  const { problems } = ingressRouting({
    ingresses: [ingress, ...neighbours],
    settings: proxySettingsOf(classes),
    recorded: { ...readHostRecord(undefined), exclusive: false },
    references: {
      service: (key) => read(services, key),
      configMap: (key) => read(configmaps, key),
      secret: (key, type) => [read(secrets, key)].find((secret) => secret?.type === type),
      slicesOf: () => [],
    },
    httpPort: 80,
    httpsPort: 443,
  });
  return isKnown
    ? problems.filter(({ owner, reason }) => owner.metadata?.uid === uid && computed.test(reason))
    : undefined;
}

export const checkProblems: Check<Ingress> = (ingress, walk) => {
  const present = presentProblems(ingress, walk.facts);
  const reported = walk.facts.events(ingress).filter((event) => {
    const { reason = '' } = event;
    if (lastSeen(event) < lastEdited(ingress)) return false;
    return computed.test(reason) ? present === undefined : own(warnings, reason)?.(ingress, walk, event);
  });
  return [...(present ?? []), ...reported].map(
    ({ reason = '', message = '' }): Cause => ({
      ...(Object.hasOwn(warnings, reason)
        ? { ...rated('RouteRejected'), summary: `the proxy does not serve all of it (${reason})` }
        : { ...rated('RouteRejected/servedAnyway'), summary: `the proxy may not route it as you intend (${reason})` }),
      evidence: [message],
      ...stepForReason(ingress, reason),
    }),
  );
};
