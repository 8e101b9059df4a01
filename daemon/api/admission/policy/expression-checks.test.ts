import t from 'tap';
import type {
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { FieldError } from '../../resources/resource-descriptor.ts';
import { checkMutatingPolicy, checkValidatingPolicy, typeWarnings } from './expression-checks.ts';

const rules = [{ apiGroups: ['apps'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['deployments'] }];
const policy = (spec: object) =>
  ({
    metadata: { name: 'p' },
    spec: { matchConstraints: { resourceRules: rules }, ...spec },
  }) as ValidatingAdmissionPolicy;

const problemsOf = (
  spec: object,
  check: (of: never, errors: FieldError[]) => void = checkValidatingPolicy,
): string[] => {
  const errors: FieldError[] = [];
  check(policy(spec) as never, errors);
  return errors.map(({ field, detail }) => `${field}: ${detail.split('\n')[0]}`);
};

t.test('expressions compile, and yield what is asked of them', async (t) => {
  t.same(
    problemsOf({
      matchConditions: [{ name: 'a', expression: 'request.operation == "CREATE"' }],
      variables: [
        { name: 'spec', expression: 'object.spec' },
        { name: 'count', expression: 'variables.spec.replicas' },
      ],
      validations: [
        {
          expression:
            'variables.count < 5 && authorizer.group("apps").resource("deployments").check("create").allowed()',
        },
      ],
    }),
    [],
  );
  t.same(
    problemsOf({
      matchConditions: [
        { name: 'a', expression: '1' },
        { name: 'a', expression: 'true' },
      ],
      variables: [
        { name: 'a-b', expression: 'variables.later' },
        { name: 'later', expression: '1' },
      ],
      validations: [
        { expression: 'object.' },
        { expression: '', messageExpression: '5' },
        { expression: 'variables.none' },
      ],
      auditAnnotations: [{ key: 'a', valueExpression: '5' }],
    }),
    [
      'spec.matchConditions[0].expression: Invalid value: "1": must evaluate to bool but got int',
      'spec.matchConditions[1].name: Duplicate value: "a"',
      'spec.variables[0].name: Invalid value: "a-b": must be a valid CEL identifier',
      `spec.variables[0].expression: Invalid value: "variables.later": compilation failed: ERROR: <input>:1:10: undefined field 'later'`,
      'spec.validations[0].expression: Invalid value: "object.": compilation failed: ERROR: <input>:1:8: Syntax error: no viable alternative at input \'.\'',
      'spec.validations[1].expression: Required value: expression is not specified',
      'spec.validations[1].messageExpression: Invalid value: "5": must evaluate to string but got int',
      `spec.validations[2].expression: Invalid value: "variables.none": compilation failed: ERROR: <input>:1:10: undefined field 'none'`,
      'spec.auditAnnotations[0].valueExpression: Invalid value: "5": must evaluate to one of [string null_type] but got int',
    ],
  );
  const mutation = (expression: string) => ({ patchType: 'ApplyConfiguration', applyConfiguration: { expression } });
  const labelPath = '"/metadata/labels/" + jsonpatch.escapeKey("example.com/env")';
  const mutations = [
    mutation('Object{spec: Object.spec{replicas: 3}}'),
    mutation('Object{'),
    { patchType: 'JSONPatch', jsonPatch: { expression: `[JSONPatch{op: "add", path: ${labelPath}, value: "x"}]` } },
  ];
  const check = checkMutatingPolicy as (of: MutatingAdmissionPolicy, errors: FieldError[]) => void;
  const [problem, ...others] = problemsOf({ mutations }, check);
  t.match(problem, /^spec\.mutations\[1\]\.applyConfiguration\.expression: Invalid value: "Object\{": .*Syntax error/);
  t.same(others, []);
});

t.test('the types of the objects that a policy is for are told in its status', async (t) => {
  const validations = [
    { expression: 'object.spec.replicsa > 1' },
    { expression: 'object.spec.template.spec.containers.all(c, c.image.startsWith("a"))' },
    { expression: 'object.metadata.name == 5', messageExpression: 'object.metadata.title' },
  ];
  t.same(
    typeWarnings(policy({ validations })).map(({ fieldRef, warning }) => [fieldRef, warning.split('\n')[0]]),
    [
      ['spec.validations[0].expression', "apps/v1, Kind=Deployment: ERROR: <input>:1:12: undefined field 'replicsa'"],
      [
        'spec.validations[2].expression',
        "apps/v1, Kind=Deployment: ERROR: <input>:1:22: found no matching overload for '_==_' applied to '(string, int)'",
      ],
      [
        'spec.validations[2].messageExpression',
        "apps/v1, Kind=Deployment: ERROR: <input>:1:16: undefined field 'title'",
      ],
    ],
  );
});
