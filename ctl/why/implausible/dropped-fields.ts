/** Fields of the manifest that the API does not know. It has dropped them, with a warning that helm and scripts pass over. */

import { apiFacts, type FieldType, schemaNameOfKind } from '../../../daemon/apimachinery/codec/schema.ts';
import { equalJson, isObject } from '../../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import type { Cause } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { manifestInRelease } from '../helm-releases.ts';
import type { Walk } from '../walk.ts';
import { type Doubt, findingsFor } from './doubt.ts';

interface Dropped {
  readonly path: string;
  /** A field of that place with nearly this name. */
  readonly meant: string | undefined;
}

const isEmpty = (value: unknown): boolean =>
  value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0);

/** `live` is the same place in the stored object, where the user may have set the right field since. */
function droppedFrom(sent: unknown, live: unknown, type: FieldType, path: string): Dropped[] {
  if (Array.isArray(type))
    return Array.isArray(sent)
      ? sent.flatMap((item, index) =>
          droppedFrom(item, Array.isArray(live) ? live[index] : undefined, type[0], `${path}[${index}]`),
        )
      : [];
  const fields = typeof type === 'string' ? own(apiFacts.definitions, type.slice(1))?.fields : undefined;
  if (fields === undefined || !isObject(sent)) return [];
  const liveAt = (key: string): unknown => (isObject(live) ? own(live, key) : undefined);
  return Object.entries(sent).flatMap(([key, value]) => {
    const below = path === '' ? key : `${path}.${key}`;
    const field = own(fields, key);
    if (field !== undefined) return droppedFrom(value, liveAt(key), field.t, below);
    const meant = typoOf(key, Object.keys(fields));
    const stored = meant === undefined ? undefined : liveAt(meant);
    const isMended = typeof value === 'object' && !isEmpty(stored) && Object.hasOwn(sent, meant ?? '');
    return isEmpty(value) || isMended || equalJson(value, stored) ? [] : { path: below, meant };
  });
}

function manifestOf(object: KubernetesObject, facts: Facts): { manifest: unknown; origin: string } | undefined {
  const ofRelease = manifestInRelease(object, facts);
  if (ofRelease !== undefined)
    return { manifest: ofRelease.manifest, origin: `its manifest in Helm release ${ofRelease.release}` };
  const applied = object.metadata?.annotations?.['kubectl.kubernetes.io/last-applied-configuration'];
  try {
    return applied ? { manifest: JSON.parse(applied), origin: 'the manifest that kubectl applied last' } : undefined;
  } catch {
    // Anyone may write the annotation; a broken one is no evidence.
    return undefined;
  }
}

function droppedFields(object: KubernetesObject, facts: Facts): Doubt[] {
  const { apiVersion = '', kind = '', metadata } = object;
  // A controller copies its annotations to what it owns.
  const found = metadata?.ownerReferences?.some(({ controller }) => controller) ? undefined : manifestOf(object, facts);
  const schema =
    found && schemaNameOfKind(apiVersion.split('/').at(-2) ?? '', apiVersion.split('/').at(-1) ?? '', kind);
  if (!schema) return [];
  return droppedFrom(found.manifest, object, `@${schema}`, '').map(({ path, meant }) => ({
    id: 'UnknownField',
    weight: meant ? 'odd' : 'possible',
    summary: `${found.origin} has the field ${path}, which the API does not know and has dropped${meant ? `; did you mean ${meant}?` : ''}`,
    next: `correct the field in the manifest of ${kind} ${metadata?.name}, and apply it again`,
  }));
}

export const checkDroppedFields = (object: KubernetesObject, { facts, suspicion }: Walk): Cause[] =>
  findingsFor(droppedFields(object, facts), suspicion, ({ next }) => ({ next }));
