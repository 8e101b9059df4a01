import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { describeChanges } from './changes.ts';

const root = t.testdir();

/** A file whose content is not a text is written as JSON, which is YAML too. */
function tree(name, files) {
  for (const [file, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name, file)), { recursive: true });
    writeFileSync(join(root, name, file), typeof content === 'string' ? content : JSON.stringify(content));
  }
  return join(root, name);
}

const gateList = 'test/compatibility_lifecycle/reference/versioned_feature_list.yaml';
const swagger = 'api/openapi-spec/swagger.json';
const conformance = 'test/conformance/testdata/conformance.yaml';
const roles = 'plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata';
const sysctls = 'staging/src/k8s.io/pod-security-admission/policy/check_sysctls.go';

const gate = (name, ...defaults) => ({ name, versionedSpecs: defaults.map((isOn) => ({ default: isOn })) });
const list = { get: { 'x-kubernetes-action': 'list', 'x-kubernetes-group-version-kind': { kind: 'Kite' } } };
const role = (...verbs) => ({
  metadata: { name: 'flyer' },
  rules: [{ apiGroups: ['toys'], resources: ['kites'], verbs }],
});
const fix = (pull, text) => `- ${text} ([#${pull}](https://example.com), [@a](https://example.com)) [SIG Node]\n`;

const before = tree('old', {
  [gateList]: [gate('Graduated', true), gate('Promoted', false), gate('Withdrawn', true)],
  [swagger]: { paths: {}, definitions: { 'io.k8s.api.toys.v1.Kite': { properties: { tail: {}, string: {} } } } },
  [conformance]: [{ codename: '[sig-toys] Kites fly [Conformance]' }],
  [`${roles}/cluster-roles.yaml`]: { items: [role('get', 'delete')] },
  [sysctls]: 'a\n',
  'pkg/apis/toys/validation/validation.go': 'a := 1\n',
  'CHANGELOG/CHANGELOG-1.9.md': '',
  'CHANGELOG/CHANGELOG-1.36.md': '',
});

const after = tree('new', {
  [gateList]: [gate('Alpha', false), gate('Promoted', false, true), gate('Withdrawn', true, false)],
  [swagger]: {
    paths: { '/apis/toys/v1/kites': list, '/apis/toys/v2beta1/kites': list },
    definitions: {
      'io.k8s.api.toys.v1.Kite': { properties: { tail: {}, colour: {} } },
      'io.k8s.api.toys.v2beta1.Kite': { properties: { tail: {} } },
    },
  },
  [conformance]: [{ codename: '[sig-toys] Kites fly [Slow] [Conformance]' }, { codename: '[sig-toys] Kites land' }],
  [`${roles}/cluster-roles.yaml`]: { items: [role('list', 'get')] },
  [`${roles}/cluster-roles-featuregates.yaml`]: { items: [role('patch')] },
  [`${roles}/cluster-role-bindings.yaml`]: {
    items: [{ metadata: { name: 'all' }, roleRef: { name: 'flyer' }, subjects: [{ kind: 'Group', name: 'kids' }] }],
  },
  [sysctls]: 'b\nc\n',
  'pkg/apis/toys/validation/validation.go': '// Only a comment and the alignment change.\na   := 1\n',
  'pkg/apis/toys/validation/validation_test.go': 'a\n',
  'pkg/apis/toys/v1/zz_generated.validations.go': 'a\n',
  'CHANGELOG/CHANGELOG-1.9.md': `### Bug or Regression\n${fix(1, 'Too old.')}`,
  'CHANGELOG/CHANGELOG-1.36.md': `### Bug or Regression\n\n${fix(2, 'Picked.')}### Other\n${fix(3, 'A cleanup.')}`,
  'CHANGELOG/CHANGELOG-1.37.md': [
    `# v1.37.0\n### Bug or Regression\n${fix(4, 'Picked.')}${fix(5, 'Two\n  lines.')}`,
    `# v1.37.0-rc.0\n### Bug or Regression\n${fix(5, 'An earlier wording.')}${fix(4, 'Another one.')}`,
  ].join(''),
});

t.test('each subject lists what differs, and each bug fix once', async (t) => {
  t.same(describeChanges(before, after).split(/\n+/), [
    '== Feature gates that are on by default: 2',
    '+ Promoted',
    '- Withdrawn',
    '== Stable resources: 1',
    '+ toys/v1/kites',
    '== Fields of stable types: 2',
    '+ toys.v1.Kite.colour',
    '- toys.v1.Kite.string',
    '== Conformance tests: 1',
    '+ [sig-toys] Kites land',
    '== Pod Security: 1',
    `${sysctls} +2 -1`,
    '== Default roles: 3',
    '+ all gives flyer to Group kids',
    '+ flyer may list toys/kites',
    '- flyer may delete toys/kites',
    '== Validation, defaults, warnings, columns and admission: 1',
    'pkg/apis/toys/v1/zz_generated.validations.go +1 -0',
    '== Bug or Regression: 2',
    '#2 Picked. [SIG Node]',
    '#5 Two lines. [SIG Node]',
  ]);
});

t.test('a directory that is not a source tree is refused', async (t) => {
  t.throws(() => describeChanges(root, after), /ENOENT.*versioned_feature_list/);
});
