import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { equalJson, isObject } from '../../apimachinery/json-value.ts';
import { own } from '../../lib/own-keys.ts';
import type { JsonSchema } from './json-schema.ts';

/**
 * A value of an update beside what it was. Rules compare the two, and what was wrong before and has not been touched does not stop
 * the update (KEP-4008, "ratcheting").
 */
export class Correlation {
  /** The value before the update. Undefined if there was none, or it cannot be matched with the new one. */
  readonly old: unknown;
  readonly #value: unknown;
  readonly #parent: Correlation | undefined;
  #isUnchanged: boolean | undefined;
  #oldItems: ReadonlyMap<string, unknown> | undefined;

  constructor(value: unknown, old: unknown, parent?: Correlation) {
    this.#value = value;
    this.old = old;
    this.#parent = parent;
  }

  /** A value without an old counterpart counts as unchanged if the list that holds it is unchanged. */
  get isUnchanged(): boolean {
    this.#isUnchanged ??=
      this.old === undefined ? this.#parent?.isUnchanged === true : equalJson(this.#value, this.old);
    return this.#isUnchanged;
  }

  field(name: string, value: unknown): Correlation {
    return new Correlation(value, isObject(this.old) ? own(this.old, name) : undefined, this);
  }

  /** Only a list that its `schema` declares to be a map says which element is which. */
  item(value: unknown, schema: JsonSchema): Correlation {
    const keys = schema['x-kubernetes-list-type'] === 'map' ? schema['x-kubernetes-list-map-keys'] : undefined;
    if (keys === undefined || !Array.isArray(this.old)) return new Correlation(value, undefined, this);
    const keyOf = (item: unknown) => stringifyExact(isObject(item) ? keys.map((key) => own(item, key) ?? null) : null);
    // If two items have the same key, the first counts.
    this.#oldItems ??= new Map(this.old.toReversed().map((item) => [keyOf(item), item]));
    return new Correlation(value, this.#oldItems.get(keyOf(value)), this);
  }
}
