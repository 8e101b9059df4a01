// The options that hardening guides ask for, given to a real server.
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const config = (kind, body) => `apiVersion: apiserver.config.k8s.io/v1\nkind: ${kind}\n${body}`;
const files = t.testdir({
  admission: config(
    'AdmissionConfiguration',
    `plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: {enforce: baseline}`,
  ),
  authentication: config('AuthenticationConfiguration', 'anonymous: {enabled: true, conditions: [{path: /livez}]}'),
  authorization: config('AuthorizationConfiguration', 'authorizers: [{type: AlwaysAllow, name: all}]'),
  audit: 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Request, resources: [{resources: [configmaps]}]}]',
});
const node = createTestNode(
  t,
  '--role=server',
  '--enable-admission-plugins=NodeRestriction,AlwaysPullImages',
  '--disable-admission-plugins=DefaultTolerationSeconds,ServiceAccount',
  `--admission-control-config-file=${files}/admission`,
  `--authentication-config=${files}/authentication`,
  `--authorization-config=${files}/authorization`,
  `--audit-policy-file=${files}/audit`,
  '--audit-log-maxsize=1',
  '--audit-log-maxbackup=2',
  '--audit-log-maxage=30',
);
const expired = 'audit-2020-01-01T00-00-00.000.log';
writeFileSync(join(node.dataDir, expired), '');
await node.start();

const create = (object) => node.tryKubectl(['create', '-f', '-', '-o', 'json'], { input: JSON.stringify(object) });

await t.test('admission', async (t) => {
  const spec = { containers: [{ name: 'c', image: 'app:1' }] };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec };
  t.match((await create({ ...pod, spec: { ...spec, hostPID: true } })).stderr, /violates PodSecurity "baseline/);
  const created = JSON.parse((await create(pod)).stdout).spec;
  t.same([created.containers[0].imagePullPolicy, created.tolerations], ['Always', undefined]);
});

await t.test('authentication and authorization', async (t) => {
  const statusOf = (path) =>
    node.namespace.exec(['curl', '-sko/dev/null', '-w%{http_code}', `https://${node.namespace.address}:6443${path}`]);
  t.same([await statusOf('/livez'), await statusOf('/version')], ['200', '401']);
  t.match((await node.tryKubectl(['auth', 'can-i', 'list', 'secrets', '--as=anyone'])).stdout, /^yes/);
});

await t.test('the audit log is rotated', async (t) => {
  const backups = () => readdirSync(node.dataDir).filter((name) => name.startsWith('audit-'));
  await eventually('the expired backup is gone', () => !backups().includes(expired));
  const items = [1, 2, 3, 4, 5].map((index) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: `c${index}` },
    data: { text: 'x'.repeat(600_000) },
  }));
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  t.equal((await node.tryKubectl(['create', '-f', '-'], { input })).code, 0);
  await node.stop();
  t.equal(backups().length, 2);
});
