import {
  type BackendTlsPolicy,
  certificateRefsOf,
  entriesOf,
  type Gateway,
  type GatewayRoute,
  gatewayGroup,
  type ListenerSet,
  type Reference,
} from '../../../daemon/apimachinery/gateway-api.ts';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import { type Finding, isFault } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { allOf, type Check, findingsOf, type Walk } from '../walk.ts';
import { editCommand } from '../words.ts';
import { checkIssuance } from './acme.ts';
import { checkConditions, failing } from './conditions.ts';
import { checkBackend } from './service.ts';

const custom = { group: gatewayGroup, version: 'v1', verbs: [], subresources: [], definition: '' };
const gateways: Resource<Gateway> = { ...custom, resource: 'gateways', kind: 'Gateway', namespaced: true };
const listenerSets: Resource<ListenerSet> = {
  ...custom,
  resource: 'listenersets',
  kind: 'ListenerSet',
  namespaced: true,
};
const classes: Resource = { ...custom, resource: 'gatewayclasses', kind: 'GatewayClass', namespaced: false };

const backends: Check<GatewayRoute> = (route, walk) =>
  entriesOf(route.spec?.rules).flatMap((rule, index) =>
    entriesOf(rule.backendRefs)
      .filter(({ group, kind = 'Service', weight }) => !group && kind === 'Service' && weight !== 0)
      .flatMap(({ namespace = route.metadata.namespace, name = '', port }) =>
        checkBackend(route, { namespace, name, port, usedFor: `rule ${index + 1}` }, walk),
      ),
  );

function checkParent(
  child: GatewayRoute | ListenerSet,
  reference: Reference,
  isSeen: boolean,
  { facts, follow }: Walk,
): Finding[] {
  const { kind = 'Gateway', namespace = child.metadata.namespace, name = '' } = reference;
  const resource: Resource | undefined = [gateways, listenerSets].find((one) => one.kind === kind);
  if (resource === undefined) return [];
  const parent = facts.get(resource, namespace, name);
  if (parent === null) {
    const summary = `its ${kind} ${namespace}/${name} does not exist${didYouMean(name, namesOf(facts, resource, namespace))}`;
    const next = `correct ${child.kind === 'ListenerSet' ? 'parentRef' : 'parentRefs'}, or create the ${kind}`;
    return [{ id: 'MissingGateway', severity: 'fault', summary, next, command: editCommand(child) }];
  }
  const unseen = { id: 'Condition', severity: 'waiting', summary: `${kind} ${name} has not accepted it yet` } as const;
  return [...(parent ? follow(parent) : []), ...(isSeen ? [] : [unseen])];
}

const parents: Check<GatewayRoute> = (route, walk) =>
  entriesOf(route.spec?.parentRefs).flatMap((reference) => {
    const isSeen = entriesOf(route.status?.parents).some(({ parentRef }) => parentRef?.name === reference.name);
    return checkParent(route, reference, isSeen, walk);
  });

export const checkRoute: Check<GatewayRoute> = (route, walk) => {
  const found = findingsOf(allOf(parents, backends)(route, walk));
  const namesBackend = found.some((finding) => isFault(finding) && finding.id.startsWith('MissingService'));
  const reported = entriesOf(route.status?.parents).flatMap(({ parentRef, conditions }) => {
    const others = entriesOf(conditions).filter(({ reason }) => !namesBackend || reason !== 'BackendNotFound');
    return failing(route, others, `at ${parentRef?.kind ?? 'Gateway'} ${parentRef?.name}, `);
  });
  const next = 'correct what the message names';
  return [
    ...reported.map((one): Finding => ({ ...one, id: 'RouteRejected', next, command: editCommand(route) })),
    ...found,
  ];
};

export const checkGateway: Check<Gateway> = (gateway, { facts }) => {
  const name = gateway.spec?.gatewayClassName ?? '';
  if (facts.get(classes, undefined, name) === null)
    return {
      id: 'MissingGateway',
      severity: 'fault',
      summary: `nothing serves it: GatewayClass ${name} does not exist${didYouMean(name, namesOf(facts, classes))}`,
      next: 'name a class that exists',
      command: editCommand(gateway),
    };
  const references = entriesOf(gateway.spec?.listeners).flatMap(certificateRefsOf);
  const issuance = (references.length > 0 ? references : [{}]).flatMap(
    (to) => checkIssuance(gateway, to.name ?? '', facts, to.namespace) ?? [],
  );
  const awaitsSecret = issuance.some(({ severity }) => severity !== 'note');
  // Without an address, every listener is pending.
  const ofAddress = failing(
    gateway,
    entriesOf(gateway.status?.conditions).filter(({ reason }) => /^AddressNot/.test(reason)),
  );
  return ofAddress.length > 0 ? ofAddress : [...issuance, ...checkListeners(gateway, awaitsSecret)];
};

function checkListeners(owner: Gateway | ListenerSet, awaitsSecret = false): Finding[] {
  const ofListeners = entriesOf(owner.status?.listeners)
    .filter(
      ({ conditions }) =>
        !awaitsSecret || !entriesOf(conditions).some(({ reason }) => reason === 'InvalidCertificateRef'),
    )
    .flatMap(({ name, conditions }) =>
      // A listener's first failing condition is the reason for the others.
      failing(owner, conditions, `at listener ${name}, `).slice(0, 1),
    );
  return ofListeners.length > 0 || awaitsSecret ? ofListeners : checkConditions(owner);
}

export const checkListenerSet: Check<ListenerSet> = (set, walk) => [
  ...checkParent(set, set.spec?.parentRef ?? {}, set.status !== undefined, walk),
  ...checkListeners(set),
];

export const checkBackendTlsPolicy: Check<BackendTlsPolicy> = (policy) => {
  const ancestors = entriesOf(policy.status?.ancestors);
  if (ancestors.length === 0)
    return { id: 'Condition', severity: 'waiting', summary: 'no Gateway has a route to its targets yet' };
  return ancestors.flatMap(({ ancestorRef, conditions }) =>
    failing(policy, conditions, `at Gateway ${ancestorRef?.name}, `).slice(0, 1),
  );
};
