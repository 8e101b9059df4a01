import type { Decoded } from './decode.ts';
import type { Shape } from './value-shape.ts';

/** A custom resource's schema for the codec and server-side apply: the counterpart of an entry of `kubernetes-api.json`. */
export interface CustomSchema {
  /** A copy that holds only what the schema knows. `asSent` is as for `decodeObject`. Throws a `DecodeError`. */
  readonly decode: (value: unknown, asSent?: boolean) => Decoded<object>;
  readonly shape: Shape;
}

/** Names of schemas of custom resources begin with this; no other name does. */
export const customPrefix = 'custom:';

/** Whether a handle's schema is that of a custom resource: it has a schema, and no protobuf form. */
export function isCustomSchema(name: string): boolean {
  return name.startsWith(customPrefix);
}

interface Slot {
  schema: CustomSchema;
}

/** A slot lives as long as a handle that names it: a request in flight may outlast its CRD. */
const slotOfHandle = new WeakMap<object, Slot>();
const slots = new Map<string, WeakRef<Slot>>();
const unusedNames = new FinalizationRegistry<string>((name) => {
  if (slots.get(name)?.deref() === undefined) slots.delete(name);
});

/** Publishes or replaces the schema that a handle names. */
export function setCustomSchema(handle: { readonly definition: string }, schema: CustomSchema): void {
  let slot = slots.get(handle.definition)?.deref();
  if (slot === undefined) {
    slot = { schema };
    slots.set(handle.definition, new WeakRef(slot));
    unusedNames.register(slot, handle.definition);
  }
  slot.schema = schema;
  slotOfHandle.set(handle, slot);
}

export function customSchema(name: string): CustomSchema | undefined {
  return slots.get(name)?.deref()?.schema;
}
