import { decodeObject } from '../../../apimachinery/codec/decode.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type { ResourceDescriptor, WriteContext } from '../../resources/resource-descriptor.ts';
import { resourceRows } from '../../resources/table.ts';

/** For tests: objects taken through decoder, defaults and strategy to their rules, as the API does it. */

export const context: WriteContext = {
  identity: { name: 'u', groups: [] },
  namespace: 'default',
  subresource: '',
  now: new Date('2026-01-01T00:00:00Z'),
  dryRun: false,
  warn: () => undefined,
};
export type Anything = KubernetesObject & Record<string, unknown>;

export const rowOf = (resource: string, group = ''): ResourceDescriptor =>
  resourceRows.find(({ handle }) => handle.resource === resource && handle.group === group)!;

export function created(resource: string, object: object, group = ''): Anything {
  const row = rowOf(resource, group);
  const { object: whole } = decodeObject<Anything>(row.handle.definition, {
    ...object,
    metadata: { name: 'x', uid: 'u1', ...(object as Anything).metadata },
  });
  row.defaults?.(whole);
  row.prepareForCreate?.(whole, context);
  return whole;
}

/** The clauses of a create's refusal. */
export function create(resource: string, object: object, group = ''): string[] {
  const row = rowOf(resource, group);
  return row.validate!(created(resource, object, group), context).map(({ field, detail }) => `${field}: ${detail}`);
}

/** The clauses of an update's refusal. */
export function update(resource: string, from: object, to: object, group = ''): string[] {
  const row = rowOf(resource, group);
  const [old, now] = [created(resource, from, group), created(resource, to, group)];
  row.prepareForUpdate?.(now, old, context);
  return row.validateUpdate!(now, old, context).map(({ field, detail }) => `${field}: ${detail}`);
}

/** The clauses of the refusal of a new status, for an object that is all right otherwise. */
export function updateStatus(resource: string, object: object, from: object, to: object, group = ''): string[] {
  const withStatus = (status: object): Anything =>
    decodeObject<Anything>(rowOf(resource, group).handle.definition, { ...created(resource, object, group), status })
      .object;
  const { statusStrategy } = rowOf(resource, group);
  const errors = statusStrategy!.validateUpdate!(withStatus(to), withStatus(from), context);
  return errors.map(({ field, detail }) => `${field}: ${detail}`);
}

/** The clauses of the refusal of an update through a subresource. */
export function updateThrough(subresource: string, resource: string, from: object, to: object, group = ''): string[] {
  const strategy = rowOf(resource, group).subresourceStrategies![subresource]!;
  const [old, now] = [created(resource, from, group), created(resource, to, group)];
  strategy.prepareForUpdate?.(now, old, context);
  return strategy.validateUpdate!(now, old, context).map(({ field, detail }) => `${field}: ${detail}`);
}
