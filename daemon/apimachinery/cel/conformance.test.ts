import { tests } from '@bufbuild/cel-spec/testdata/conformance.js';
import t from 'tap';
import { CelCompileError, CelRuntimeError } from './errors.ts';
import { Program } from './program.ts';
import { dyn } from './types.ts';
import { equal, longTypeName, MadeMap, TypeValue, typeOfValue, Uint, type Value } from './values.ts';

// The conformance tests of CEL's specification, for what Kubernetes has of the language. It has no protobuf messages.

/** A `cel.expr.Value` in JSON: one field, which says the type. */
type Written = Readonly<Record<string, never>>;

interface Case {
  readonly name: string;
  readonly expr: string;
  readonly container?: string;
  readonly disableCheck?: boolean;
  readonly bindings?: Readonly<Record<string, { readonly value: Written }>>;
  readonly value?: Written;
  readonly evalError?: object;
}

const readers: Readonly<Record<string, (content: never) => Value>> = {
  nullValue: () => null,
  boolValue: Boolean,
  stringValue: String,
  doubleValue: Number,
  int64Value: BigInt,
  uint64Value: (text: string) => new Uint(BigInt(text)),
  bytesValue: (text: string) => Buffer.from(text, 'base64'),
  typeValue: (name: string) =>
    new TypeValue(['null', 'timestamp', 'duration'].find((short) => longTypeName(short) === name) ?? name),
  listValue: ({ values = [] }: { values?: Written[] }) => values.map(read),
  mapValue: ({ entries = [] }: { entries?: { key: Written; value: Written }[] }) =>
    new MadeMap(entries.map(({ key, value }) => [read(key), read(value)])),
};

function read(written: Written): Value {
  const [[kind, content]] = Object.entries(written) as [[string, never]];
  return readers[kind]!(content);
}

function passes({ expr, bindings = {}, value, evalError }: Case): boolean {
  const variables = Object.entries(bindings).map(([name, bound]) => [name, read(bound.value)] as const);
  const environment = { variables: new Map(variables.map(([name]) => [name, dyn])), hasBind: true, isStored: true };
  try {
    const found = new Program(expr, environment).evaluate(Object.fromEntries(variables));
    const wanted = value === undefined ? true : read(value);
    return (
      evalError === undefined &&
      typeOfValue(found) === typeOfValue(wanted) &&
      (Object.is(found, wanted) || equal(found, wanted))
    );
  } catch (error) {
    if (error instanceof CelRuntimeError || error instanceof CelCompileError) return evalError !== undefined;
    throw error;
  }
}

const files =
  'basic bindings_ext comparisons conversions fields fp_math integer_math lists logic macros macros2 optionals parse string string_ext timestamps';

/** Where the CEL of Kubernetes is not the specification's: `test/rigs/differential/scripts/expressions.txt` has what kube-apiserver does. */
const otherwise = new RegExp(
  [
    // It has neither names in backticks nor variables with dots.
    'quoted_map_fields|qualified_ident$|map_field_select|longest_prefix_check',
    // A key may be there twice, and what has no fields lacks each.
    'map_value_repeat_key|map_null_entry_no_such_key|map_present_key_invalid_field',
    // Its string extension is an older one.
    'value_errors/(last)?indexof_out_of_range',
    'string_ext/format/.*(scientific|nfinity|NaN support for decimal|(list|map) support|for (lists|maps))',
  ].join('|'),
);

const needsNoMessages = (one: Case) => !/TestAllTypes|objectValue|google\.protobuf\.\w+\{/.test(JSON.stringify(one));

for (const file of files.split(' ')) {
  t.test(file, async (t) => {
    const cases = tests
      .suites!.find(({ name }) => name === file)!
      .suites!.flatMap(({ name, tests: all = [] }) =>
        all.map(({ original }) => ({ ...(original as unknown as Case), name: `${file}/${name}/${original['name']}` })),
      );
    // Kubernetes evaluates nothing that it has not checked, and puts no expression into a namespace.
    const wanted = cases.filter(
      (one) => needsNoMessages(one) && !one.disableCheck && !one.container && !otherwise.test(one.name),
    );
    t.ok(wanted.length > 0, `${wanted.length} of ${cases.length}`);
    t.same(
      wanted.filter((one) => !passes(one)).map(({ name, expr }) => `${name}: ${expr}`),
      [],
    );
  });
}
