import t from 'tap';
import type { Errors } from '../validation/field-error.ts';
import { clausesOf } from '../validation/testing/rules.ts';
import { validateEmbedded } from './embedded-resources.ts';
import type { JsonSchema } from './json-schema.ts';
import { validateListTypes, validateValue } from './schema-validation.ts';

const embedded = { type: 'object', 'x-kubernetes-embedded-resource': true };
const ofType = (type: string, value: string) =>
  `a: Invalid value: ${JSON.stringify(value)}: a in body must be of type ${type}: ${JSON.stringify(value)}`;

/** Values as upstream judges them; nothing when they are fine. */
const judged: readonly (readonly [schema: object, value: unknown, ...problems: string[]])[] = [
  [{ type: 'string', format: 'duration' }, '-1s'],
  [{ type: 'string', format: 'duration' }, '1 day'],
  [{ type: 'string', format: 'ipv4' }, '01.2.3.4'],
  [{ type: 'string', format: 'email' }, 'A <a@b.c>'],
  [{ type: 'string', format: 'hostname' }, 'a.example.com'],
  [{ type: 'string', format: 'hostname' }, 'a.b', ofType('hostname', 'a.b')],
  [{ type: 'string', format: 'date' }, '2020-02-31', ofType('date', '2020-02-31')],
  [
    { type: 'integer' },
    1.5,
    ofType('integer', 'number'),
    '<nil>: Invalid value: "": Checked value must be of type integer (default format) in a',
  ],
  [
    { type: 'integer', format: 'int32' },
    2 ** 31,
    '<nil>: Invalid value: "": Checked value must be of type integer with format int32 in a',
  ],
  [
    { type: 'string', enum: ['x', 'y'] },
    1,
    ofType('string', 'integer'),
    'a: Unsupported value: 1: supported values: "x", "y"',
  ],
  [
    { type: 'string', allOf: [{ minLength: 2 }] },
    'x',
    'a: Too short: must be at least 2 characters',
    '<nil>: Invalid value: "": "a" must validate all the schemas (allOf). None validated',
  ],
  [{ type: 'array', 'x-kubernetes-list-type': 'set' }, ['x', 'x', 'x'], 'a[1]: Duplicate value: "x"'],
  [{ type: 'array', minItems: 2 }, ['x'], 'a: Too few: 1: must have at least 2 items'],
  [{ type: 'object', minProperties: 1 }, {}, 'a: Too few: 0: must have at least 1 item'],
  [embedded, {}, 'a.apiVersion: Required value', 'a.kind: Required value'],
  [embedded, { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'Any Name', labels: { b: 'c' } } }],
  [
    embedded,
    { apiVersion: 'a/b/c', kind: 'Pod' },
    'a.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c',
  ],
];

t.test('values are judged as the original does', async (t) => {
  for (const [schema, value, ...problems] of judged) {
    const errors: Errors = [];
    for (const check of [validateValue, validateEmbedded, validateListTypes]) {
      check(value, schema as JsonSchema, 'a', errors);
    }
    const found = clausesOf(errors);
    t.same(found, problems, `${JSON.stringify(schema)} ${JSON.stringify(value)}`);
  }
});
