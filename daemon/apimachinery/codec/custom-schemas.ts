import type { Decoded } from './decode.ts';
import type { Shape } from './value-shape.ts';

/** What the codec and server-side apply know of a custom resource: the counterpart of an entry of `kubernetes-api.json`. */
export interface CustomSchema {
  /** A copy that holds only what the schema knows. Throws a `DecodeError`. */
  readonly decode: (value: unknown) => Decoded<object>;
  readonly shape: Shape;
}

/** Names of schemas of custom resources begin with this; no other name does. */
export const customPrefix = 'custom:';

/** Whether a handle's schema is that of a custom resource: it has a schema, and no protobuf form. */
export function isCustomSchema(name: string): boolean {
  return name.startsWith(customPrefix);
}

const definitions = new Map<string, CustomSchema>();

/** Publishes or replaces the schema that a handle names. */
export function setCustomSchema(name: string, definition: CustomSchema): void {
  definitions.set(name, definition);
}

export function customSchema(name: string): CustomSchema | undefined {
  return definitions.get(name);
}
