// The tenants put awkward values into the fields of all kinds that they may create.
import type { TestNode } from '../../../harness/test-node.ts';
import { pathOf, type Resource } from '../discovery.ts';
import type { Activity, Rig } from '../rig.ts';
import { acceptedWith, describeChange, type Field, fieldsOf } from '../schemas.ts';
import type { Card, Step } from '../step.ts';
import { mountVolumes, plainObject, type Trial, tryOut } from '../tenant-objects.ts';
import type { Tenant } from '../tenants.ts';
import { awkwardNumbers, awkwardValues } from '../values.ts';

const podFieldsPerRound = 70;
const otherKindsPerRound = 3;
const fieldsPerOtherKind = 12;
/** More values in one object cost fewer pods, but the first that fails hides the others. */
const maxChanges = 6;

/** Returns objects that the server accepts, which together have as many of the fields as it allows. */
async function trialsOf(
  rig: Rig,
  step: Step,
  tenant: Tenant,
  node: TestNode,
  resource: Resource,
  cards: Card<Field>[],
) {
  const { random } = step;
  const classes = awkwardValues(rig.cluster, rig.markers, node);
  const target = { api: rig.api, resource, path: pathOf(resource, tenant.namespace) };
  const trials: Trial[] = [];
  let room = 0;
  for (const { item: field, turn } of cards) {
    const value = {
      string: () => (field.schema.enum ? random.pick(field.schema.enum) : step.valueFor(turn, classes)),
      integer: () => random.pick(awkwardNumbers),
      boolean: () => turn % 2 === 0,
    }[field.type]();
    const name = `${resource.name}-${step.round}-${resource.apiVersion.split('/').at(-1)}-${trials.length}`;
    const { object, changes } =
      room > 0 ? trials.at(-1)! : { object: plainObject(rig, tenant, resource, name, node), changes: [] };
    const accepted = await acceptedWith(tenant.caller, target, object, { field, value });
    rig.findings.count(`values were ${accepted === undefined ? 'refused' : 'accepted'}`);
    if (accepted === undefined) continue;
    if (room > 0) trials.pop();
    else room = random.between(maxChanges / 2, maxChanges);
    room--;
    trials.push({ object: accepted, changes: [...changes, describeChange({ field, value })] });
  }
  if (resource.kind === 'Pod') for (const { object } of trials) mountVolumes(object.spec);
  return trials;
}

export const fillFields: Activity = async (rig, step) => {
  const { server, agent } = rig.cluster;
  for (const tenant of rig.tenants) {
    const node = step.random.pick([server, agent]);
    const [pods, others] = [true, false].map((is) => tenant.creatable.filter(({ kind }) => (kind === 'Pod') === is));
    const trials: Trial[] = [];
    const podFields = step.deal(tenant.namespace, fieldsOf(rig.api, pods[0]), podFieldsPerRound);
    trials.push(...(await trialsOf(rig, step, tenant, node, pods[0], podFields)));
    for (const { item: resource, turn } of step.deal(`${tenant.namespace} kinds`, others, otherKindsPerRound)) {
      const cards = step.deal(resource.name, fieldsOf(rig.api, resource), fieldsPerOtherKind, turn);
      trials.push(...(await trialsOf(rig, step, tenant, node, resource, cards)));
    }
    await tryOut(rig, step, tenant, node, trials);
  }
};
