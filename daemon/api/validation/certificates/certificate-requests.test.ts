import t from 'tap';
import { oneOfEach } from '../../testing/objects.ts';
import { type Anything, clausesOf, context, created, rowOf, updateStatus } from '../testing/rules.ts';

const group = 'certificates.k8s.io';
const resource = 'certificatesigningrequests';
const { spec } = oneOfEach[`${group}/${resource}`] as { spec: object };
const times = { lastUpdateTime: '2026-01-01T00:00:00Z', lastTransitionTime: '2026-01-01T00:00:00Z' };
const condition = (type: string, status = 'True') => ({ type, status, ...times });
const having = (...conditions: object[]) => ({ conditions });
const withStatus = (status: object): Anything => ({ ...created(resource, { spec }), status });
const approve = (from: object, to: object): string[] => {
  const { approval } = rowOf(resource).subresourceStrategies!;
  const [old, now] = [withStatus(from), withStatus(to)];
  approval!.prepareForUpdate!(now, old, context);
  return clausesOf(approval!.validateUpdate!(now, old, context));
};
const report = (from: object, to: object) => updateStatus(resource, { spec }, from, to);

t.test('through approval any condition can be set, and none of those that last be taken back', async (t) => {
  t.same(approve({}, having(condition('Approved'), condition('Seen', 'Unknown'))), []);
  t.same(approve(having(condition('Approved')), {}), [
    'status.conditions: Forbidden: updates may not remove a condition of type "Approved"',
  ]);
  t.same(approve({}, having(condition('Approved'), condition('Denied'))), [
    'status.conditions[1].type: Invalid value: "Denied": Approved and Denied conditions are mutually exclusive',
  ]);
  t.same(approve({}, having(condition('Denied', 'False'), condition('a', ''), condition('a', 'x'))), [
    'status.conditions[0].status: Unsupported value: "False": supported values: "True"',
    'status.conditions[1].status: Required value',
    'status.conditions[2].status: Unsupported value: "x": supported values: "False", "True", "Unknown"',
    'status.conditions[2].type: Duplicate value: "a"',
  ]);
});

t.test('through the status nothing is decided, and a certificate is given once', async (t) => {
  t.same(report({}, having(condition('Failed'))), []);
  t.same(report({}, having(condition('Approved'))), [
    'status.conditions: Forbidden: updates may not add a condition of type "Approved"',
  ]);
  const certificate = Buffer.from('not PEM').toString('base64');
  t.same(report({}, { certificate }), [
    'status.certificate: Invalid value: "<certificate data>": must contain at least one CERTIFICATE PEM block',
  ]);
  t.same(report({ certificate }, { certificate }), []);
  t.match(
    report({ certificate }, { certificate: 'bmV3' }).at(-1),
    /updates may not modify existing certificate content/,
  );
});
