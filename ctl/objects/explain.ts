/** A schema of OpenAPI 3, as far as it is explained. */
export interface Schema {
  readonly $ref?: string;
  readonly allOf?: readonly Schema[];
  readonly type?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
  readonly enum?: readonly string[];
  readonly 'x-kubernetes-group-version-kind'?: readonly {
    readonly group: string;
    readonly version: string;
    readonly kind: string;
  }[];
}

export type Schemas = Readonly<Record<string, Schema>>;

const nameOf = (schema: Schema): string | undefined => (schema.$ref ?? schema.allOf?.[0]?.$ref)?.split('/').at(-1);

/** Follows a schema's reference. The referring schema's description wins, if it has one. */
function resolve(schemas: Schemas, schema: Schema): Schema {
  const name = nameOf(schema);
  const target = name === undefined ? undefined : schemas[name];
  if (target === undefined) return schema;
  return { ...target, ...(schema.description === undefined ? {} : { description: schema.description }) };
}

/** `<[]Container>`, `<map[string]string>`, `<integer>`. */
function typeName(schemas: Schemas, schema: Schema): string {
  const name = nameOf(schema);
  // A Time or a Quantity is text to whoever writes it.
  if (name !== undefined) return plainType(schemas[name]) ?? name.split('.').at(-1) ?? name;
  if (schema.type === 'array') return `[]${typeName(schemas, schema.items ?? {})}`;
  if (typeof schema.additionalProperties === 'object')
    return `map[string]${typeName(schemas, schema.additionalProperties)}`;
  return schema.type ?? 'Object';
}

const plainType = (schema: Schema | undefined): string | undefined =>
  schema?.type === 'object' ? undefined : schema?.type;

/** The object within lists and maps. */
function inner(schemas: Schemas, schema: Schema): Schema {
  const name = nameOf(schema);
  const resolved = (name === undefined ? undefined : schemas[name]) ?? schema;
  if (resolved.items !== undefined) return inner(schemas, resolved.items);
  if (typeof resolved.additionalProperties === 'object') return inner(schemas, resolved.additionalProperties);
  return resolved;
}

const width = 80;

function wrap(text: string, indent: string): string {
  const lines: string[] = [];
  for (const paragraph of text.split('\n')) {
    let line = indent;
    for (const word of paragraph.split(' ')) {
      if (line.length > indent.length && line.length + 1 + word.length > width) {
        lines.push(line);
        line = indent;
      }
      line += line.length === indent.length ? word : ` ${word}`;
    }
    lines.push(line.trimEnd());
  }
  return `${lines.join('\n')}\n`;
}

/** The fields of an object: with what they mean, or, `deep`, with theirs in turn. */
function fieldsText(fields: readonly ExplainedField[], deep: boolean, indent = '  '): string {
  return fields
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, required, description, fields: below = [] }) => {
      const head = `${indent}${name}\t<${type}>${required ? ' -required-' : ''}\n`;
      const further = `${indent}  `;
      return head + (deep ? fieldsText(below, true, further) : `${wrap(description || '<no description>', further)}\n`);
    })
    .join('');
}

export interface Kind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
}

/** The field at the end of the path, and the object within it. Throws an Error that names the field that is not there. */
function find(
  schemas: Schemas,
  what: Kind,
  path: readonly string[],
): { readonly field: Schema; readonly target: Schema; readonly description: string } {
  const root = Object.values(schemas).find((schema) =>
    schema['x-kubernetes-group-version-kind']?.some(
      ({ group, version, kind }) => group === what.group && version === what.version && kind === what.kind,
    ),
  );
  if (root === undefined) throw new Error(`the server has no schema of ${what.kind}`);
  let field: Schema = root;
  for (const name of path) {
    const next: Schema | undefined = inner(schemas, field).properties?.[name];
    if (next === undefined) throw new Error(`field ${JSON.stringify(name)} does not exist`);
    field = next;
  }
  const target = inner(schemas, field);
  // The field's description comes first, then the description of its type.
  const texts = [field, ...(target === field ? [] : [target])].map(({ description }) => description);
  return { field, target, description: texts.filter((text) => text !== undefined).join('\n') };
}

/** Describes a field of a kind, as `kubectl explain` does. */
export function explain(schemas: Schemas, what: Kind, path: readonly string[], deep: boolean): string {
  const { field, target, description } = find(schemas, what, path);
  const head = [
    ...(what.group === '' ? [] : [`GROUP:      ${what.group}\n`]),
    `KIND:       ${what.kind}\nVERSION:    ${what.version}\n\n`,
    path.length === 0 ? '' : `FIELD: ${path.at(-1)} <${typeName(schemas, field)}>\n\n\n`,
    `DESCRIPTION:\n${wrap(description || '<no description>', '    ')}    \n`,
  ];
  const fields = fieldsText(fieldFacts(schemas, target, deep, [target]), deep);
  const below = target.properties === undefined ? '\n' : `FIELDS:\n${fields}\n`;
  return head.join('') + below;
}

export interface ExplainedField {
  readonly name: string;
  readonly type: string;
  readonly required: boolean;
  readonly description: string;
  /** The nested fields. Set only in a recursive listing, and not for a type that contains itself. */
  readonly fields?: readonly ExplainedField[];
}

function fieldFacts(
  schemas: Schemas,
  schema: Schema,
  deep: boolean,
  above: readonly Schema[] = [],
): readonly ExplainedField[] {
  return Object.entries(schema.properties ?? {}).map(([name, field]) => {
    const below = inner(schemas, field);
    const opened =
      deep && below.properties !== undefined && !above.some(({ properties }) => properties === below.properties);
    return {
      name,
      type: typeName(schemas, field),
      required: schema.required?.includes(name) ?? false,
      description: resolve(schemas, field).description ?? '',
      ...(opened ? { fields: fieldFacts(schemas, below, true, [...above, below]) } : {}),
    };
  });
}

/** Describes a field as data, for scripts. */
export function explainFacts(schemas: Schemas, what: Kind, path: readonly string[], deep: boolean): object {
  const { field, target, description } = find(schemas, what, path);
  return {
    group: what.group,
    version: what.version,
    kind: what.kind,
    path,
    type: path.length === 0 ? what.kind : typeName(schemas, field),
    description,
    fields: fieldFacts(schemas, target, deep, [target]),
  };
}
