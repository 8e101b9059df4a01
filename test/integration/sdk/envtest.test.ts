// Starts the programs of `balsactl dev envtest` as controller-runtime does.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import * as kinds from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { processesWith } from '../../../daemon/lib/processes.ts';
import { eventually, eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { createCa } from '../../../sdk/test-cluster/process/certificate.ts';
import { enterPrivateNetwork } from '../../harness/private-network.ts';

enterPrivateNetwork(import.meta.url);
t.setTimeout(300_000);
const run = promisify(execFile);
const home = mkdtempSync(join(tmpdir(), "balsa envtest's-"));
const env = { PATH: process.env['PATH'], HOME: home };
const balsactl = join(import.meta.dirname, '../../../dist/balsactl.js');
const writeAssets = (...args: string[]) => run(process.execPath, [balsactl, 'dev', 'envtest', ...args], { env });
const assets = (await writeAssets()).stdout.trimEnd();

const [certDir, dataDir] = [join(home, 'k8s_test_framework_1'), join(home, 'chosen-by-the-suite')];
const [servingCa, clientCa, proxyCa, signer] = ['serving', 'clients', 'proxies', 'tokens'].map(createCa);
const serving = servingCa.issue({ commonName: 'localhost', names: ['127.0.0.1'], usages: ['server'] });
mkdirSync(certDir);
for (const [name, { cert, key }] of Object.entries({
  apiserver: serving,
  clients: clientCa,
  proxies: proxyCa,
  signer,
})) {
  writeFileSync(join(certDir, `${name}.crt`), cert);
  writeFileSync(join(certDir, `${name}.key`), key);
}
const [server, etcdUrl] = ['https://127.0.0.1:6443', 'http://127.0.0.1:2379'];
const etcd = [join(assets, 'etcd'), `--data-dir=${dataDir}`, `--listen-client-urls=${etcdUrl}`];
const apiserver = [
  join(assets, 'kube-apiserver'),
  ...['--allow-privileged=true', '--authorization-mode=RBAC', '--bind-address=127.0.0.1', '--secure-port=6443'],
  ...[`--cert-dir=${certDir}`, `--client-ca-file=${certDir}/clients.crt`, `--etcd-servers=${etcdUrl}`],
  ...['--disable-admission-plugins=ServiceAccount', `--service-account-issuer=${server}/`],
  ...[`--service-account-key-file=${certDir}/signer.crt`, `--service-account-signing-key-file=${certDir}/signer.key`],
  ...['--enable-admission-plugins=OwnerReferencesPermissionEnforcement', '--api-audiences=mine'],
  `--requestheader-client-ca-file=${certDir}/proxies.crt`,
];

const children: ChildProcess[] = [];
const curl = async (...args: string[]) => (await run('curl', ['-sSfk', ...args], { env })).stdout;
async function start([program, ...args]: string[], healthUrl: string): Promise<ChildProcess> {
  const child = spawn(program, args, { env, stdio: 'ignore' });
  children.push(child);
  await eventuallySucceeds(healthUrl, () => curl(healthUrl));
  return child;
}
/** The shell stands for the test's process. */
const inTest = (command: string[]): string[] => ['sh', '-c', '"$@" 2>/dev/null & wait $!', 'sh', ...command];

const [admin, operator] = [['admin', 'system:masters'], ['operator']].map(([commonName, ...organizations]) => {
  const tls = { ca: servingCa.cert, ...clientCa.issue({ commonName, organizations, usages: ['client'] }) };
  return createHttpsClient({ servers: [server], tls });
});
t.teardown(() => {
  for (const client of [admin, operator]) client.close();
  for (const child of children) child.kill('SIGKILL');
  rmSync(home, { recursive: true, force: true });
});
const named = (name: string) => ({ namespace: 'default', name });

await start(inTest(etcd), `${etcdUrl}/health`);
const first = await start(apiserver, `${server}/healthz`);

await t.test("a bare API server, with the suite's certificates and users", async (t) => {
  t.equal((await admin.create(kinds.pods, pod('a'))).spec.serviceAccountName, undefined);
  for (const kind of [kinds.nodes, kinds.serviceaccounts, kinds.storageclasses, kinds.customresourcedefinitions])
    t.same((await admin.list(kind)).items, []);
  await t.rejects(operator.list(kinds.pods), /User "operator" cannot list/);

  const proxy = proxyCa.issue({ commonName: 'any name', usages: ['client'] });
  writeFileSync(join(home, 'proxy.pem'), proxy.cert + proxy.key);
  await admin.create(kinds.serviceaccounts, { metadata: named('a') });
  const headers = ['X-Remote-User: a', 'X-Remote-Group: system:masters', 'Content-Type: application/json'];
  const post = ['--cert', join(home, 'proxy.pem'), ...headers.map((header) => `-H${header}`), '-d{"spec":{}}'];
  const { spec, status } = JSON.parse(
    await curl(...post, `${server}/api/v1/namespaces/default/serviceaccounts/a/token`),
  );
  t.same(spec.audiences, ['mine']);
  t.match(await curl(`-HAuthorization: Bearer ${status.token}`, `${server}/api`), 'APIVersions');
});

await t.test('OwnerReferencesPermissionEnforcement asks for delete, and for the finalizers of the owner', async (t) => {
  const grant = async (name: string, resource: string, verbs: string[]) => {
    await admin.create(kinds.roles, {
      metadata: named(name),
      rules: [{ apiGroups: [''], resources: [resource], verbs }],
    });
    const subjects = [{ kind: 'User', name: 'operator' }];
    await admin.create(kinds.rolebindings, { metadata: named(name), roleRef: { kind: 'Role', name }, subjects });
  };
  const owned = (blockOwnerDeletion: boolean, kind = 'Pod') => ({
    metadata: {
      ...named('owned'),
      ownerReferences: [{ apiVersion: 'v1', kind, name: 'a', uid: '1', blockOwnerDeletion }],
    },
  });
  await grant('write', 'configmaps', ['create', 'update']);
  await eventually('a create needs no delete', () => operator.create(kinds.configmaps, owned(false)));
  await operator.update(kinds.configmaps, { ...owned(false), data: { same: 'owners' } });
  await t.rejects(operator.update(kinds.configmaps, owned(true)), /a resource you can't delete/);
  await t.rejects(operator.create(kinds.configmaps, owned(true)), /you can't set finalizers on/);
  await t.rejects(operator.create(kinds.configmaps, owned(true, 'Absent')), /cannot find RESTMapping/);
  await grant('delete', 'configmaps', ['delete']);
  await grant('finalize', 'pods/finalizers', ['update']);
  await eventually('it is allowed', () => operator.update(kinds.configmaps, owned(true)));
});

await t.test("a refusal reaches the test's output, though envtest discards the server's", async (t) => {
  const { stdout } = await run('sh', ['-c', '"$@" 2>&1 | cat', 'sh', ...inTest([...apiserver, '--v=4'])], { env });
  t.match(stdout, /^balsa \(kube-apiserver\): no effect: --v=4\n.*another API server uses it/);
});

await t.test('objects outlive a restart of the API server', async (t) => {
  const before = await admin.get(kinds.pods, named('a'));
  first.kill();
  t.same(await once(first, 'exit'), [0, null]);
  await start(inTest(apiserver), `${server}/healthz`);
  t.same(await admin.get(kinds.pods, named('a')), before);
  t.ok(
    Number((await admin.create(kinds.pods, pod('b'))).metadata.resourceVersion) >
      Number(before.metadata.resourceVersion),
  );
});

await t.test('a killed test leaves only the directory that it has chosen', async (t) => {
  for (const child of children) child.kill('SIGKILL');
  await eventually('the end', () => processesWith((words) => words.some((word) => word.includes(home))).length === 0);
  t.same([certDir, dataDir].map(existsSync), [false, true]);
});

await t.test('kubectl is that of the PATH, and real programs are not overwritten', async (t) => {
  const kubectl = (PATH: string) => run(join(assets, 'kubectl'), ['version', '--client'], { env: { PATH } });
  t.match((await kubectl(`${assets}:${env.PATH}`)).stdout, 'Client Version');
  await t.rejects(kubectl(assets), /this test needs kubectl/);
  t.notMatch((await run(apiserver[0], ['--help'])).stdout, '--insecure-port');
  writeFileSync(etcd[0], 'real');
  await t.rejects(writeAssets('--dir', assets), /etcd is another program/);
  t.equal(readFileSync(etcd[0], 'utf8'), 'real');
});
