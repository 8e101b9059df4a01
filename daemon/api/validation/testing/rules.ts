import { decodeObject } from '../../../apimachinery/codec/decode.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type { FieldError, ResourceDescriptor, WriteContext } from '../../resources/resource-descriptor.ts';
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

/** Without `group`, `events` are those of the core group. No other name is in two groups. */
export const rowOf = (resource: string, group?: string): ResourceDescriptor =>
  resourceRows.find(({ handle }) => handle.resource === resource && (group === undefined || handle.group === group))!;

export const clausesOf = (errors: readonly FieldError[]): string[] =>
  errors.map(({ field, detail }) => `${field}: ${detail}`);

export function created(resource: string, object: object, group?: string): Anything {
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
export function create(resource: string, object: object, group?: string): string[] {
  const row = rowOf(resource, group);
  return clausesOf(row.validate!(created(resource, object, group), context));
}

/** The clauses of an update's refusal. */
export function update(resource: string, from: object, to: object, group?: string): string[] {
  const row = rowOf(resource, group);
  const [old, now] = [created(resource, from, group), created(resource, to, group)];
  row.prepareForUpdate?.(now, old, context);
  return clausesOf(row.validateUpdate!(now, old, context));
}

/** The clauses of the refusal of a new status, for an object that is all right otherwise. */
export function updateStatus(resource: string, object: object, from: object, to: object, group?: string): string[] {
  const withStatus = (status: object): Anything =>
    decodeObject<Anything>(rowOf(resource, group).handle.definition, { ...created(resource, object, group), status })
      .object;
  const { statusStrategy } = rowOf(resource, group);
  const errors = statusStrategy!.validateUpdate!(withStatus(to), withStatus(from), context);
  return clausesOf(errors);
}

/** The clauses of the refusal of an update through a subresource. */
export function updateThrough(subresource: string, resource: string, from: object, to: object): string[] {
  const strategy = rowOf(resource).subresourceStrategies![subresource]!;
  const [old, now] = [created(resource, from), created(resource, to)];
  strategy.prepareForUpdate?.(now, old, context);
  return clausesOf(strategy.validateUpdate!(now, old, context));
}
