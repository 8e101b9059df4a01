import t from 'tap';
import { type Definition, type FieldType, schemaNamed } from '../../apimachinery/codec/schema.ts';
import { resourceRows } from '../resources/table.ts';
import { oneOfEach } from '../testing/objects.ts';
import { create, update, updateStatus } from './testing/rules.ts';

/** Objects that say nothing at one place, each as the path to it and what stands there: `{}` or `[{}]`. */
function* hollow(type: FieldType, above: readonly string[]): Generator<(leaf: unknown) => unknown> {
  if (typeof type === 'string') {
    if (!type.startsWith('@') || above.includes(type) || above.length > 12) return;
    const { fields, t: scalar }: Definition = schemaNamed(type.slice(1));
    if (scalar !== undefined || fields === undefined) return;
    yield () => ({});
    for (const [name, field] of Object.entries(fields)) {
      for (const inner of hollow(field.t, [...above, type])) yield (leaf) => ({ [name]: inner(leaf) });
    }
  } else if (Array.isArray(type)) {
    for (const inner of hollow(type[0] as FieldType, above)) yield (leaf) => [inner(leaf)];
  }
}

/** `sparse` laid over `full`; a list of `sparse` keeps what the first element of the other has. */
function over(full: unknown, sparse: unknown): unknown {
  if (Array.isArray(sparse)) return [over(Array.isArray(full) ? full[0] : undefined, sparse[0])];
  if (typeof full !== 'object' || full === null || Object.keys(sparse as object).length === 0) return sparse;
  const entries = Object.entries(sparse as object).map(([name, value]) => [
    name,
    over((full as Record<string, unknown>)[name], value),
  ]);
  return { ...full, ...Object.fromEntries(entries) };
}

t.test('whatever a request leaves out, the rules say so and do not fail', async (t) => {
  let tried = 0;
  for (const { handle, statusStrategy } of resourceRows) {
    const { group, resource, definition } = handle;
    const whole = oneOfEach[`${group}/${resource}`];
    if (whole === undefined) continue;
    for (const make of hollow(`@${definition}`, [])) {
      const sparse = make(undefined) as { status?: object };
      tried++;
      try {
        if (sparse.status === undefined) {
          const object = over(whole, sparse) as object;
          create(resource, object, group);
          update(resource, whole, object, group);
        } else if (statusStrategy?.validateUpdate) updateStatus(resource, whole, {}, sparse.status, group);
      } catch (error) {
        t.fail(
          `${group}/${resource} ${JSON.stringify(sparse)}: ${String(error instanceof Error ? error.stack : error)}`,
        );
      }
    }
  }
  t.ok(tried > 1000, `${tried} objects`);
});
