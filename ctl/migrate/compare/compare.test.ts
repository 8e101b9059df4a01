import t from 'tap';
import { surveyOf } from '../check/survey.ts';
import { defaultPolicy } from '../rbac/policy.ts';
import { exportOf, object } from '../testing/old-cluster.ts';
import { compareWithExport } from './compare.ts';

const rbac = 'rbac.authorization.k8s.io/v1';
const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
const web = (readyReplicas, replicas = 2, volumes = []) =>
  object('apps/v1', 'Deployment', 'shop/web', {
    spec: { replicas, template: { spec: { containers: [], volumes } } },
    status: { readyReplicas },
  });

async function unexpected(old, now, { isRepeated = false, timeoutMs = 0, onList = (_) => {} } = {}) {
  const survey = surveyOf(exportOf(old));
  const target = {
    async list(type) {
      onList(type);
      return [...defaultPolicy().values(), ...now].filter(({ kind }) => kind === type.kind);
    },
  };
  const stored = isRepeated ? undefined : survey.fates.objects.filter(({ fate }) => fate.is === 'moves');
  const differences = await compareWithExport({ target, survey, stored, timeoutMs });
  return differences.filter(({ isExpected }) => !isExpected).map(({ text }) => text);
}

t.test('what was ready must be ready again', async (t) => {
  t.strictSame(await unexpected([web(2)], [web(1)]), ['Deployment shop/web had 2 ready pods, and has 1']);
  t.strictSame(await unexpected([web(0)], [web(0)]), [], 'it was down before');
  t.strictSame(await unexpected([web(2)], [web(1, 1)]), [], 'it was scaled down since');
  t.strictSame(await unexpected([web(2, 2, [{ iscsi: {} }])], [web(0)]), [], 'check has said that it will not work');
  const now = [web(0)];
  const onList = ({ kind }) => kind === 'Deployment' && setImmediate(() => now.splice(0, 1, web(2)));
  t.strictSame(await unexpected([web(2)], now, { timeoutMs: 600_000, onList }), [], 'it is waited for');

  const node = object('v1', 'Node', 'a', { status: ready });
  const metadata = { annotations: { 'kubernetes.io/config.mirror': 'a' } };
  const mirror = object('v1', 'Pod', 'kube-system/vip-a', {
    metadata,
    spec: { nodeName: 'a', containers: [] },
    status: ready,
  });
  t.strictSame(await unexpected([node, mirror], [node]), ['Pod kube-system/vip-a was a static pod, and does not run']);
});

t.test('objects, cordons and rights are compared', async (t) => {
  const old = [object('v1', 'Secret', 'shop/key'), object('v1', 'Node', 'a', { spec: { unschedulable: true } })];
  const now = [object('v1', 'Node', 'a')];
  t.strictSame(await unexpected(old, now), ['Secret shop/key is missing', 'Node a lacks: cordon']);
  t.strictSame(await unexpected(old, now, { isRepeated: true }), []);

  const policy = (resource) => [
    object(rbac, 'Role', 'shop/read', { rules: [{ apiGroups: [''], resources: [resource], verbs: ['get'] }] }),
    object(rbac, 'RoleBinding', 'shop/dev', {
      roleRef: { kind: 'Role', name: 'read' },
      subjects: [{ kind: 'User', name: 'dev' }],
    }),
  ];
  t.strictSame(await unexpected(policy('pods'), policy('pods')), []);
  t.strictSame(await unexpected(policy('pods'), policy('secrets')), [
    'User dev gains in shop, by Role shop/read: get secrets',
    'User dev loses in shop, by Role shop/read: get pods',
  ]);
});
