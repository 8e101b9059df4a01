import { isObject } from '../../../daemon/apimachinery/json-value.ts';

/** As `/openapi/v2` has it. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema;
}

export type Path = readonly (string | number)[];

/** Sets the value at a path; undefined removes it. */
export type Edit = readonly [path: Path, value: unknown];

/** Edits that make the structs on the way to a field, then the one that is tried. */
export type Variant = readonly Edit[];

/** As a value: the list that is there, and the same again. */
const twice = '<twice>';

function edited(target: unknown, [[key, ...rest], value]: Edit): unknown {
  if (key === undefined) return value === twice ? [target, target].flat() : value;
  if (typeof key === 'number') {
    const list = Array.isArray(target) ? [...target] : [];
    list[Math.min(key, list.length)] = edited(list[key], [rest, value]);
    return list;
  }
  const struct = isObject(target) ? target : {};
  return { ...struct, [key]: edited(struct[key], [rest, value]) };
}

/** A copy of `object` with the edits made. */
export const withVariant = (object: object, variant: Variant): object =>
  variant.reduce<unknown>(edited, object) as object;

export function titleOf(variant: Variant): string {
  const [path, value] = variant.at(-1) ?? [[]];
  return `${path.join('.')}=${JSON.stringify(value)
    ?.replace(/x{60,}/g, (run) => `x*${run.length}`)
    .slice(0, 200)}`;
}

const texts = ['a', '', 'Not a/../name!', 'example.com/b', 'x'.repeat(1100)];

/** By the name of a definition, a format or a type. The first is the most likely to be accepted. */
const scalars: Readonly<Record<string, readonly unknown[]>> = {
  Quantity: ['1', '0', '-1', '1500m', '2Gi'],
  IntOrString: [1, 0, -1, 70000, '', 'a', '50%', '150%'],
  Time: ['2001-02-03T04:05:06Z'],
  MicroTime: ['2001-02-03T04:05:06.000007Z'],
  RawExtension: [{ a: 1 }, {}],
  byte: ['YQ==', ''],
  int32: [1, 0, -1, 700, 2 ** 31 - 1],
  int64: [1, 0, -1, 700, 2 ** 33],
  boolean: [true, false],
  string: texts,
};

/** Texts that mean something in fields of such a name, where the schema lists none. */
const meanings: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(ip|addresses|nameservers)$|IPs?$/, ['192.0.2.9', '2001:db8::1', '192.0.2.09', '127.0.0.1', '2001:DB8::0:1']],
  [/cidr|^except$|Ranges$|^ips$/i, ['192.0.2.0/25', '2001:db8::/64', '192.0.2.9/24']],
  [/^operator$/, ['Exists', 'In']],
  [/^status$/, ['True', 'False']],
  [/^restartPolicy$/, ['Always', 'Never']],
  [/^action$/, ['Restart']],
  [/^fieldPath$/, ['metadata.name', 'metadata.labels', "metadata.labels['a']", 'spec.nodeName']],
  [/^resourceName$/, ['cpu']],
  [/^resource$/, ['limits.cpu']],
  [/^apiVersion$/, ['v1']],
  [/expression$/i, ['true', "'a'"]],
  [/path$/i, ['a', '/a']],
  [/^(verbs|resources|apiGroups|apiVersions|namespaces|nonResourceURLs)$/, ['*', '/a']],
];

/** YAML, in which applied configurations are read, takes no key of over 1,024 characters. */
const keyTexts = texts.map((text) => text.slice(0, 300));
const mapKeys = { amounts: ['cpu', 'memory', 'storage', 'pods', 'hugepages-2Mi', ...keyTexts], others: keyTexts };

/** The server's own, or what names the object that is asked for. */
const untouched = /^(apiVersion|kind|metadata\.(resourceVersion|namespace))$|managedFields$|openAPIV3Schema$/;

/** How often one walk enters structs of the same definition that the object does not have. */
const mostVisits = 3;

/** Makes the objects that differ from a given one in one field, for each field that the schema knows. */
export class Variants {
  readonly #definitions: Readonly<Record<string, Schema>>;

  constructor(definitions: Readonly<Record<string, Schema>>) {
    this.#definitions = definitions;
  }

  /** `enters`: whether the fields of the struct at a path are tried; `isNew`: the object does not have it. */
  of(definition: string, object: object, enters: (path: string, isNew: boolean) => boolean): Variant[] {
    const variants: Variant[] = [];
    const visits = new Map<Schema, number>();
    const walk = (given: Schema, value: unknown, path: Path, before: Variant): void => {
      const schema = this.#resolve(given);
      if (!enters(path.join('.'), value === undefined)) return;
      const element = schema.items ?? schema.additionalProperties;
      if (element !== undefined) {
        for (const [key, item] of Object.entries(value ?? { [schema.items ? 0 : 'a']: undefined }))
          walk(element, item, [...path, schema.items ? Number(key) : key], before);
        return;
      }
      if (value === undefined) {
        visits.set(schema, (visits.get(schema) ?? 0) + 1);
        if (visits.get(schema)! > mostVisits) return;
      }
      const struct = (value ?? this.#values(given, '')[0]) as Record<string, unknown> | undefined;
      const made: Variant = value === undefined ? [...before, [path, struct]] : before;
      for (const [name, field] of Object.entries(schema.properties ?? {})) {
        const [at, now] = [[...path, name], struct?.[name] ?? undefined];
        if (untouched.test(at.join('.'))) continue;
        const more = now === undefined ? [] : [undefined, ...(Array.isArray(now) ? [twice] : [])];
        if (at.join() !== 'metadata')
          for (const tried of [...this.#values(field, name), ...more]) variants.push([...made, [at, tried]]);
        walk(field, now, at, made);
      }
    };
    walk(this.#definitions[definition]!, object, [], []);
    return variants;
  }

  #resolve(schema: Schema): Schema {
    return schema.$ref === undefined ? schema : this.#definitions[schema.$ref.split('/').at(-1)!]!;
  }

  #values(given: Schema, name: string): readonly unknown[] {
    const schema = this.#resolve(given);
    const named = scalars[given.$ref?.split('.').at(-1) ?? ''];
    if (named !== undefined) return named;
    if (schema.enum !== undefined) return [...schema.enum.slice(0, 8), '', 'a'];
    if (schema.items !== undefined) {
      const items = this.#values(schema.items, name);
      return [...items.map((item) => [item]), [], [items[0], items[0]]];
    }
    if (schema.additionalProperties !== undefined) {
      const items = this.#values(schema.additionalProperties, '');
      const keys = mapKeys[items === scalars['Quantity'] ? 'amounts' : 'others'];
      return [...items.map((item) => ({ [keys[0]!]: item })), ...keys.slice(1).map((key) => ({ [key]: items[0] })), {}];
    }
    const { properties } = schema;
    if (properties !== undefined) {
      const needed = [...(schema.required ?? []), ...('name' in properties ? ['name'] : [])];
      const least = Object.fromEntries(needed.map((field) => [field, this.#values(properties[field]!, field)[0]]));
      return needed.length === 0 ? [{}] : [least, {}];
    }
    const plain = scalars[schema.format ?? schema.type ?? ''] ?? [];
    const meant = plain === texts ? meanings.find(([pattern]) => pattern.test(name))?.[1] : [];
    return [...new Set([...(meant ?? []), ...plain])];
  }
}
