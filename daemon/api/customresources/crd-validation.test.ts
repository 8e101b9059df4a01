import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import type { CustomResourceDefinition } from '../../apimachinery/types/apiextensions-v1.ts';
import type { FieldError } from '../resources/resource-descriptor.ts';
import { clausesOf } from '../validation/testing/rules.ts';
import { validateVersions } from './crd-validation.ts';

const problemsOf = (definition: CustomResourceDefinition): string[] => {
  const errors: FieldError[] = [];
  validateVersions(definition, errors);
  return clausesOf(errors);
};

function definition(schema: object, version: object = {}): CustomResourceDefinition {
  const names = { plural: 'things', kind: 'Thing', singular: 'thing', listKind: 'ThingList' };
  return customDefinition('Thing', { names, versions: [crdVersion('v1', schema, version)] });
}

/** What is wrong with the schema of `spec`, without the path and the value that every message begins with. */
const ofSpec = (spec: object): string[] =>
  problemsOf(definition({ type: 'object', properties: { spec } })).map((problem) =>
    problem.replace('spec.validation.openAPIV3Schema.properties[spec].', '').replace(/\{"Rule":.*?\}: /, ''),
  );

t.test('definitions as operators bring them are fine', async (t) => {
  const directory = join(import.meta.dirname, '../../../test/rigs/operators');
  for (const file of readdirSync(directory)) {
    t.same(problemsOf(parse(readFileSync(join(directory, file), 'utf8')) as CustomResourceDefinition), [], file);
  }
});

t.test('rules are checked against the types of the schema', async (t) => {
  const rules = (...expressions: string[]) => ({
    type: 'object',
    properties: { text: { type: 'string' }, count: { type: 'integer' }, any: { 'x-kubernetes-int-or-string': true } },
    'x-kubernetes-validations': expressions.map((rule) => ({ rule })),
  });
  t.same(ofSpec(rules('self.any == 1 || self.any == "1"', 'self.count < 1.5', 'oldSelf.text == self.text')), []);
  t.same(ofSpec(rules('self.more == 1', 'self.text', 'self.text + 1 == "a"', 'size(', 'other')), [
    "x-kubernetes-validations[0].rule: Invalid value: compilation failed: ERROR: <input>:1:5: undefined field 'more'\n | self.more == 1\n | ....^",
    'x-kubernetes-validations[1].rule: Invalid value: cel expression must evaluate to a bool',
    "x-kubernetes-validations[2].rule: Invalid value: compilation failed: ERROR: <input>:1:11: found no matching overload for '_+_' applied to '(string, int)'\n | self.text + 1 == \"a\"\n | ..........^",
    "x-kubernetes-validations[3].rule: Invalid value: compilation failed: ERROR: <input>:1:6: Syntax error: mismatched input '<EOF>' expecting {'[', '{', '(', ')', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}\n | size(\n | .....^",
    "x-kubernetes-validations[4].rule: Invalid value: compilation failed: ERROR: <input>:1:1: undeclared reference to 'other'\n | other\n | ^",
  ]);
  const [whole = ''] = problemsOf(definition({ ...rules('self.text'), properties: {} }));
  t.match(
    whole,
    'Invalid value: {"Rule":"self.text","Message":"","MessageExpression":"","Reason":null,"FieldPath":"","OptionalOldSelf":null}: ',
  );
});

t.test('what is said about a rule has a form too', async (t) => {
  const of = (rule: object) => ofSpec({ type: 'object', 'x-kubernetes-validations': [{ rule: 'true', ...rule }] });
  const at = 'x-kubernetes-validations[0]';
  t.same(of({ rule: ' ' }), [`${at}.rule: Required value: rule is not specified`]);
  t.same(of({ message: 'a\nb' }), [`${at}.message: Invalid value: "a\\nb": must not contain line breaks`]);
  t.same(of({ fieldPath: '.x' }), [`${at}.fieldPath: Invalid value: ".x": must be a valid path`]);
  t.match(of({ reason: 'Other' }), [`${at}.reason: Unsupported value: "Other"`]);
  t.same(of({ messageExpression: '1' }), [
    `${at}.messageExpression: Invalid value: messageExpression must evaluate to a string`,
  ]);
  t.same(of({ optionalOldSelf: true }), [
    `${at}.optionalOldSelf: Invalid value: true: may not be set if oldSelf is not used in rule`,
  ]);
});

t.test('a rule may not cost beyond all measure, nor ask for what cannot be known', async (t) => {
  const list = (limits: object, text: object, rule: string, itemRule?: string) => ({
    type: 'object',
    properties: {
      list: {
        type: 'array',
        ...limits,
        items: {
          type: 'string',
          ...text,
          ...(itemRule === undefined ? {} : { 'x-kubernetes-validations': [{ rule: itemRule }] }),
        },
        'x-kubernetes-validations': [{ rule }],
      },
    },
  });
  const all = 'self.all(a, self.exists_one(b, a == b))';
  const costly = list({}, {}, all);
  const hint =
    '(try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)';
  const at = 'properties[list].x-kubernetes-validations[0].rule: Forbidden:';
  t.same(ofSpec(costly), [
    `${at} estimated rule cost exceeds budget by factor of more than 100x ${hint}`,
    `${at} contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema`,
    `spec.validation.openAPIV3Schema: Forbidden: x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema exceeds budget by factor of more than 100x ${hint}`,
  ]);
  const stored = definition({ type: 'object', properties: { spec: costly } });
  const errors: FieldError[] = [];
  validateVersions(stored, errors, structuredClone(stored));
  t.same(errors, [], 'a schema that was let in before may stay');
  t.same(ofSpec(list({ maxItems: 64 }, { maxLength: 253 }, all)), []);
  t.match(ofSpec(list({ maxItems: 4 }, { maxLength: 9 }, 'true', 'self == oldSelf')), [
    /oldSelf cannot be used on the uncorrelatable portion of the schema within spec\.validation\.openAPIV3Schema\.properties\[spec\]\.properties\[list\]$/,
  ]);
});

t.test('lists and maps are what their types say', async (t) => {
  const of = (list: object) => ofSpec({ type: 'object', properties: { l: { type: 'array', ...list } } });
  const items = { type: 'object', properties: { a: { type: 'string', nullable: true } } };
  t.same(of({ items, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['a'] }), [
    'properties[l].items.properties[a].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property',
    'properties[l].items.properties[a].nullable: Forbidden: this property is in x-kubernetes-list-map-keys, so it cannot be nullable',
  ]);
  t.match(of({ items, 'x-kubernetes-list-type': 'set' }), [
    /must be atomic as item of a list with x-kubernetes-list-type=set$/,
  ]);
  t.match(of({ items, 'x-kubernetes-list-type': 'bag' }), [
    /Unsupported value: "bag": supported values: "atomic", "set", "map"/,
  ]);
  t.match(ofSpec({ type: 'object', 'x-kubernetes-embedded-resource': true }), [
    /properties: Required value: must not be empty/,
  ]);
});

t.test('columns, scale and selectable fields lead somewhere', async (t) => {
  const schema = { type: 'object', properties: { spec: { type: 'object', properties: { a: { type: 'string' } } } } };
  const found = problemsOf(
    definition(schema, {
      additionalPrinterColumns: [{ name: 'A', type: 'text', jsonPath: 'a' }],
      subresources: { scale: { specReplicasPath: '.status.a', statusReplicasPath: '' } },
      selectableFields: [
        { jsonPath: '.spec.a' },
        { jsonPath: '.spec.a' },
        { jsonPath: '.spec' },
        { jsonPath: '.spec.b' },
      ],
    }),
  );
  t.match(found, [
    'spec.subresources.scale.specReplicasPath: Invalid value: ".status.a": should be a json path under .spec',
    'spec.subresources.scale.statusReplicasPath: Required value',
    'spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of boolean,date,integer,number,string',
    'spec.additionalPrinterColumns[0].JSONPath: Invalid value: "a": must be a simple json path starting with .',
    'spec.selectableFields[1].jsonPath: Duplicate value: ".spec.a"',
    'spec.selectableFields[2].jsonPath: Invalid value: ".spec": must point to a field of type string, boolean or integer.',
    'spec.selectableFields[3].jsonPath: Invalid value: ".spec.b": is an invalid path: does not refer to a valid field',
  ]);
});

t.test('a combination limits values and gives them no form', async (t) => {
  const inner = { nullable: true, 'x-kubernetes-validations': [{ rule: 'true' }], 'x-kubernetes-list-type': 'set' };
  t.same(ofSpec({ type: 'object', allOf: [inner] }), [
    'allOf[0].nullable: Forbidden: must be false to be structural',
    'allOf[0].x-kubernetes-list-type: Forbidden: must be undefined to be structural',
    'allOf[0].x-kubernetes-validations: Forbidden: must be empty to be structural',
    'allOf[0].type: Required value: must be array if x-kubernetes-list-type is specified',
  ]);
});

/** Each as upstream judges it: what is wrong, without the path of the property; nothing when it is fine. */
const judged: readonly (readonly [schema: object, ...problems: string[]])[] = [
  [{ type: 'string', 'x-kubernetes-int-or-string': true }],
  [{ type: 'object', additionalProperties: false }],
  [{ type: 'object', anyOf: [{ properties: { b: { minLength: 1 } } }] }],
  [
    {
      type: 'object',
      'x-kubernetes-embedded-resource': true,
      properties: { metadata: { type: 'object', title: 'x' } },
    },
  ],
  [
    { 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'string' }, { type: 'integer' }] },
    '.anyOf[0].type: Forbidden: must be empty to be structural',
    '.anyOf[1].type: Forbidden: must be empty to be structural',
  ],
  [
    { 'x-kubernetes-int-or-string': true, 'x-kubernetes-preserve-unknown-fields': true },
    '.x-kubernetes-preserve-unknown-fields: Invalid value: true: must be false if x-kubernetes-int-or-string is true',
  ],
  [{ type: 'string', default: 1 }, '.default: Invalid value: "integer":  in body must be of type string: "integer"'],
  [
    { type: 'object', properties: { b: { type: 'integer' } }, default: { b: 'x' } },
    '.default.b: Invalid value: "string": b in body must be of type integer: "string"',
  ],
  [
    { type: 'string', default: 'b', 'x-kubernetes-validations': [{ rule: "self == 'a'" }] },
    '.default: Invalid value: "b": failed rule: self == \'a\'',
  ],
];

t.test('schemas are judged as the original does', async (t) => {
  for (const [schema, ...problems] of judged) {
    const found = problemsOf(definition({ type: 'object', properties: { a: schema } })).map((problem) =>
      problem.replace('spec.validation.openAPIV3Schema.properties[a]', ''),
    );
    t.same(found, problems, JSON.stringify(schema));
  }
});

t.test('a column may have any path from the root, a warning any printable text', async (t) => {
  const of = (version: object) => problemsOf(definition({ type: 'object' }, version));
  const column = (jsonPath: string) => ({ additionalPrinterColumns: [{ name: 'A', type: 'string', jsonPath }] });
  t.same(of(column('.a[1:2]')), []);
  t.same(of(column('a')), [
    'spec.additionalPrinterColumns[0].JSONPath: Invalid value: "a": must be a simple json path starting with .',
  ]);
  t.same(of({ deprecated: true, deprecationWarning: 'a\nb' }), [
    'spec.versions[0].deprecationWarning: Invalid value: "a\\nb": must only contain printable UTF-8 characters; non-printable character found at index 1',
  ]);
});
