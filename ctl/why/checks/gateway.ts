import {
  certificateRefsOf,
  entriesOf,
  type Gateway,
  type GatewayRoute,
  gatewayGroup,
} from '../../../daemon/apimachinery/gateway-api.ts';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import { type Finding, isFault } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { allOf, type Check, findingsOf } from '../walk.ts';
import { editCommand } from '../words.ts';
import { checkIssuance } from './acme.ts';
import { checkConditions, failing } from './conditions.ts';
import { checkBackend } from './service.ts';

const custom = { group: gatewayGroup, version: 'v1', verbs: [], subresources: [], definition: '' };
const gateways: Resource<Gateway> = { ...custom, resource: 'gateways', kind: 'Gateway', namespaced: true };
const classes: Resource = { ...custom, resource: 'gatewayclasses', kind: 'GatewayClass', namespaced: false };

const backends: Check<GatewayRoute> = (route, walk) =>
  entriesOf(route.spec?.rules).flatMap((rule, index) =>
    entriesOf(rule.backendRefs)
      .filter(({ group, kind = 'Service', weight }) => !group && kind === 'Service' && weight !== 0)
      .flatMap(({ namespace = route.metadata.namespace, name = '', port }) =>
        checkBackend(route, { namespace, name, port, usedFor: `rule ${index + 1}` }, walk),
      ),
  );

const parents: Check<GatewayRoute> = (route, { facts, follow }) =>
  entriesOf(route.spec?.parentRefs)
    .filter(({ kind = 'Gateway' }) => kind === 'Gateway')
    .flatMap(({ namespace = route.metadata.namespace, name = '' }): readonly Finding[] => {
      const gateway = facts.get(gateways, namespace, name);
      if (gateway === null) {
        const summary = `its Gateway ${namespace}/${name} does not exist${didYouMean(name, namesOf(facts, gateways, namespace))}`;
        const next = 'correct parentRefs, or create the Gateway';
        return [{ id: 'MissingGateway', severity: 'fault', summary, next, command: editCommand(route) }];
      }
      const isSeen = entriesOf(route.status?.parents).some(({ parentRef }) => parentRef?.name === name);
      const unseen = {
        id: 'Condition',
        severity: 'waiting',
        summary: `Gateway ${name} has not accepted it yet`,
      } as const;
      return [...(gateway ? follow(gateway) : []), ...(isSeen ? [] : [unseen])];
    });

export const checkRoute: Check<GatewayRoute> = (route, walk) => {
  const found = findingsOf(allOf(parents, backends)(route, walk));
  const namesBackend = found.some((finding) => isFault(finding) && finding.id.startsWith('MissingService'));
  const reported = entriesOf(route.status?.parents).flatMap(({ parentRef, conditions }) => {
    const others = entriesOf(conditions).filter(({ reason }) => !namesBackend || reason !== 'BackendNotFound');
    return failing(route, others, `at Gateway ${parentRef?.name}, `);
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
  const ofListeners = entriesOf(gateway.status?.listeners)
    .filter(
      ({ conditions }) =>
        !awaitsSecret || !entriesOf(conditions).some(({ reason }) => reason === 'InvalidCertificateRef'),
    )
    // A listener's first failing condition is the reason for the others.
    .flatMap(({ name: listener, conditions }) => failing(gateway, conditions, `at listener ${listener}, `).slice(0, 1));
  return [
    ...issuance,
    ...(ofListeners.length > 0 || awaitsSecret ? ofListeners : findingsOf(checkConditions(gateway))),
  ];
};
