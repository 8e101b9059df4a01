// `balsactl migrate import` into two real servers. BALSA_TEST_KILLS sets how often the import is interrupted.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import t from 'tap';
import { writeExport } from '../../../ctl/migrate/export-file.ts';
import { exportOf, object, ownedBy } from '../../../ctl/migrate/testing/old-cluster.ts';
import { podSpec, podTemplate } from '../../../daemon/apimachinery/testing/objects.ts';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(1_800_000);

const [first, second] = createTestNodes(t, 2, '--role=server') as [TestNode, TestNode];
const kills = Number(process.env['BALSA_TEST_KILLS'] ?? 1);
const created = '2025-01-01T00:00:00Z';
const old = (apiVersion, kind, key, { metadata = {}, ...fields } = {}) =>
  object(apiVersion, kind, key, {
    ...fields,
    metadata: { creationTimestamp: created, resourceVersion: '7', ...metadata },
  });
const down = { service: { namespace: 'shop', name: 'hook', port: 443, path: '/' } };
const version = (name, storage) => ({
  name,
  storage,
  served: true,
  subresources: { status: {} },
  schema: {
    openAPIV3Schema: {
      type: 'object',
      properties: {
        size: { type: 'integer', minimum: 5 },
        status: { type: 'object', properties: { phase: { type: 'string' } } },
      },
    },
  },
});
const service = (key, clusterIP, spec = {}, fields = {}) =>
  old('v1', 'Service', key, {
    spec: { clusterIP, clusterIPs: [clusterIP], ports: [{ port: 443 }], ...spec },
    ...fields,
  });

const database = old('example.com/v2', 'Database', 'shop/db', { size: 1, status: { phase: 'Ready' } });
const selector = { matchLabels: { app: 'web' } };
const revision = { 'deployment.kubernetes.io/revision': '4' };
const web = old('apps/v1', 'Deployment', 'shop/web', {
  metadata: { generation: 9, annotations: revision },
  spec: { replicas: 1, selector, template: podTemplate('web'), fieldOfTheFuture: true },
});
const replicaSet = old('apps/v1', 'ReplicaSet', 'shop/web-1', {
  metadata: { ...ownedBy(web), labels: { app: 'web' }, annotations: revision },
  spec: { replicas: 1, selector, template: podTemplate('web') },
});
// As before Kubernetes 1.27.
const jobLabels = { 'controller-uid': 'init', 'job-name': 'init' };
const refused = old('apps/v1', 'StatefulSet', 'shop/broken', { spec: { replicas: -1 } });
const volume = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
const fillers = Array.from({ length: 150 }, (_, index) => `shop/filler-${index}`);
const objects = [
  // Dependents come before their owners.
  old('v1', 'Secret', 'shop/password', { metadata: ownedBy(database), data: { password: btoa('hunter2') } }),
  old('v1', 'Secret', 'default/token', {
    metadata: { annotations: { 'kubernetes.io/service-account.name': 'default' } },
    type: 'kubernetes.io/service-account-token',
    data: { token: btoa('old') },
  }),
  old('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration', 'guard', {
    webhooks: [
      {
        name: 'guard.example.com',
        clientConfig: down,
        rules: [
          { apiGroups: ['*'], apiVersions: ['*'], operations: ['CREATE'], resources: ['*'], scope: 'Namespaced' },
        ],
        namespaceSelector: { matchLabels: { guarded: 'yes' } },
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  }),
  old('v1', 'PersistentVolumeClaim', 'shop/data', {
    metadata: ownedBy(refused),
    spec: { ...volume, resources: { requests: { storage: '1Gi' } } },
  }),
  old('v1', 'PersistentVolume', 'share', {
    spec: {
      ...volume,
      capacity: { storage: '1Gi' },
      csi: { driver: 'example.com', volumeHandle: 'a' },
      claimRef: { namespace: 'shop', name: 'absent', uid: 'absent' },
      persistentVolumeReclaimPolicy: 'Delete',
    },
  }),
  ...fillers.map((key) => old('v1', 'ConfigMap', key, { metadata: ownedBy(database) })),
  old('v1', 'Pod', 'shop/web-1-a', {
    metadata: { ...ownedBy(replicaSet), labels: { app: 'web' } },
    spec: podSpec({ nodeName: 'old' }),
    status: { phase: 'Running', podIP: '10.42.0.9' },
  }),
  replicaSet,
  web,
  refused,
  old('batch/v1', 'Job', 'shop/init', {
    metadata: { uid: 'init' },
    spec: {
      selector: { matchLabels: { 'controller-uid': 'init' } },
      template: { metadata: { labels: jobLabels }, spec: podSpec({ restartPolicy: 'Never' }) },
    },
    status: { succeeded: 1, conditions: [{ type: 'Complete', status: 'True' }] },
  }),
  service('shop/hook', '10.43.0.50', { selector: { app: 'web' } }),
  service('shop/web', '10.43.0.60', { type: 'NodePort', ports: [{ port: 80, nodePort: 8080 }] }),
  database,
  old('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'databases.example.com', {
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Database', plural: 'databases' },
      versions: [version('v1', false), version('v2', true)],
      conversion: { strategy: 'Webhook', webhook: { clientConfig: down, conversionReviewVersions: ['v1'] } },
    },
    status: { storedVersions: ['v2'], acceptedNames: { kind: 'Database', plural: 'databases' } },
  }),
  old('v1', 'ServiceAccount', 'default/default', { imagePullSecrets: [{ name: 'registry' }] }),
  old('v1', 'Namespace', 'kube-system', {
    metadata: { labels: { team: 'platform' } },
    spec: { finalizers: ['kubernetes'] },
  }),
  old('v1', 'Namespace', 'shop', { metadata: { labels: { guarded: 'yes' } }, spec: { finalizers: ['kubernetes'] } }),
];

function exportFile(name, content = objects) {
  const exported = exportOf(content);
  const path = join(first.directory, name);
  writeExport(path, { ...exported, source: { ...exported.source, exportedAt: name } });
  return path;
}
const file = exportFile('cluster');
const get = async (...args) => JSON.parse(await second.kubectl(['get', '-n=shop', '-o=json', ...args]));
const names = async (...args) => (await second.kubectl(['get', '-o=name', ...args])).split('\n').filter(Boolean);
const migrate = (...args) => first.balsactl('migrate', 'import', ...args);
const rawPut = (query, ...flags) =>
  first.tryKubectl([...flags, 'replace', `--raw=/api/v1/namespaces/default/configmaps/a?${query}`, '-f=-'], {
    input: JSON.stringify(old('v1', 'ConfigMap', 'default/a')),
  });
/** The controllers run, and have done their work for a new namespace. */
async function controllersRun(name) {
  await first.kubectl(['create', 'namespace', name]);
  await eventually('the default ServiceAccount', () => first.kubectl(['get', `-n=${name}`, 'serviceaccount/default']));
}

first.configure('--service-cidr=10.43.0.0/16');
await first.start();
await second.start(90_000, [`--join=${first.namespace.address}`, `--token=${await first.createToken('server')}`]);
const systemUid = (await get('namespace/kube-system')).metadata.uid;

await t.test('an export that does not fit is refused before anything is written', async (t) => {
  const answer = await migrate(exportFile('range', [...objects, service('shop/far', '10.50.0.5')]));
  t.match(answer, { code: 1, stderr: /shop\/far has the address 10\.50\.0\.5.*\n.*first server: --service-cidr 10\./ });
  t.notOk((await names('namespaces')).includes('namespace/shop'));
  t.match(await rawPut('import=a'), { stderr: /this import is not in progress/ });
});

await t.test('a refused object leaves the cluster held, and --abort takes all back', async (t) => {
  await first.kubectl([
    'create',
    'service',
    'clusterip',
    'own',
    '-n=kube-system',
    '--tcp=80',
    '--clusterip=10.43.0.60',
  ]);
  t.match(await migrate(file), { code: 1, stderr: /StatefulSet shop\/broken: .*spec\.replicas.*\n.*--skip-refused/ });
  t.match(await first.balsactl('status'), {
    code: 1,
    stdout: /import-hold.*are paused while kubernetes-admin imports/,
  });
  t.match(await migrate(exportFile('another')), { code: 1, stderr: /another import is unfinished/ });
  await first.kubectl(['create', 'clusterrolebinding', 'eve', '--clusterrole=cluster-admin', '--user=eve']);
  t.match(await rawPut('import=a', '--as=eve'), { stderr: /takes the group system:masters/ });
  t.same(await names('-n=shop', 'serviceaccounts,endpointslices'), [], 'no controller has acted');

  t.match(await migrate('--abort'), { code: 0, stdout: /the 16\d objects that it created are removed/ });
  await controllersRun('after-abort');
  t.same(await names('-A', 'persistentvolumes,deployments,pods,validatingwebhookconfigurations'), []);
  t.equal((await names('clusterrolebinding/eve')).length, 1, 'what a user created meanwhile stays');
  t.match(await migrate('--abort'), { code: 1, stderr: /nothing to abort/ });
});

await t.test('an import goes on after kills of balsactl and of a server', async (t) => {
  for (let kill = 0; kill < kills; kill++) {
    const [count, victim] = createHash('sha256').update(`${seed} ${kill}`).digest();
    if (kill > 0) t.match(await migrate('--abort'), { code: 0 });
    const command = [...first.programs.balsactl, `--kubeconfig=${first.kubeconfig}`, 'migrate', 'import', file];
    const watch = [
      'kubectl',
      `--kubeconfig=${second.kubeconfig}`,
      'get',
      '--raw=/api/v1/namespaces/shop/configmaps?watch',
    ];
    const [importing, watching] = [command, watch].map((words) => spawn(...first.namespace.enter(words)));
    const ended = once(importing, 'exit');
    let lines = '';
    const reached = new Promise((resolve) =>
      watching.stdout.on('data', (chunk) => {
        lines += chunk;
        if (lines.split('\n').length > 1 + (count % fillers.length)) resolve(undefined);
      }),
    );
    // The refused object keeps even an import that is faster than this from finishing.
    await Promise.race([reached, ended]);
    const server = [first, second][victim % 2];
    for (const child of [importing, watching]) child.kill('SIGKILL');
    await Promise.all([ended, server.kill()]);
    await server.start();
    t.match(await eventually('a quorum', () => names('-n=shop', 'serviceaccounts')), { length: 0 });
  }
  const { code, stdout, stderr } = await migrate(file, '--skip-refused', '--timeout=1s');
  t.match(stdout, /refused, and are left out:\n +StatefulSet shop\/broken/);
  t.match(stdout, /spec\.fieldOfTheFuture is unknown here, and was dropped:\n +Deployment shop\/web/);
  t.match(stdout, /new tokens.*\n +Secret default\/token/);
  t.match({ code, stderr }, { code: 1, stderr: /the webhook Service shop\/hook has no ready pod/ });
});

await t.test('the objects are what they were, and the controllers leave them so', async (t) => {
  await controllersRun('after-import');
  await eventually('the webhook has let the control plane pass', () => get('configmap/kube-root-ca.crt'));
  await eventually('the Deployment is seen', async () => (await get('deployment/web')).status.observedGeneration === 9);
  t.match(await get('databases.v2.example.com/db'), {
    ...database,
    metadata: { uid: database.metadata.uid, creationTimestamp: created },
  });
  t.same((await get('secret/password')).metadata.ownerReferences, ownedBy(database).ownerReferences);
  t.equal((await names('-n=shop', 'configmaps')).length, fillers.length + 1);
  t.same(await names('-n=shop', 'jobs,replicasets,pods'), ['job.batch/init', 'replicaset.apps/web-1', 'pod/web-1-a']);
  t.match(await get('pod/web-1-a'), { spec: { nodeName: undefined }, status: { phase: 'Pending', podIP: undefined } });
  t.match(await get('service/web'), { spec: { clusterIP: '10.43.0.60', ports: [{ nodePort: 8080 }] } });
  t.not((await get('-n=kube-system', 'service/own')).spec.clusterIP, '10.43.0.60');
  t.match(await get('persistentvolumeclaim/data'), {
    metadata: { ownerReferences: undefined, deletionTimestamp: undefined },
  });
  t.equal((await get('persistentvolume/share')).spec.persistentVolumeReclaimPolicy, 'Retain');
  t.match(await get('namespace/kube-system'), { metadata: { uid: systemUid, labels: { team: 'platform' } } });
  t.same((await get('-n=default', 'serviceaccount/default')).imagePullSecrets, [{ name: 'registry' }]);
  await eventually(
    'a new token',
    async () => atob((await get('-n=default', 'secret/token')).data.token).split('.').length === 3,
  );
  t.match(await first.tryKubectl(['create', '-n=shop', 'configmap', 'mine']), { stderr: /failed calling webhook/ });
});

await t.test('a finished import is not repeated, and the cluster takes no other', async (t) => {
  await first.kubectl(['delete', '-n=shop', 'configmap/filler-0']);
  const slice = {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { namespace: 'shop', name: 'ready', labels: { 'kubernetes.io/service-name': 'hook' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: ['10.244.0.7'] }],
  };
  const controller = '--as=system:serviceaccount:kube-system:endpointslice-controller';
  await first.kubectl([controller, 'create', '--validate=false', '-f=-'], { input: JSON.stringify(slice) });
  t.match(await migrate(file, '--wait', '--timeout=20s'), { code: 0, stdout: /imported before/ });
  t.equal((await get('validatingwebhookconfiguration/guard')).webhooks[0].matchConditions, undefined);
  t.match(await second.tryKubectl(['get', '-n=shop', 'configmap/filler-0']), { stderr: /NotFound/ });
  const wereReady = objects.map((one) => (one === web ? { ...web, status: { readyReplicas: 1 } } : one));
  const stderr = /Deployment shop\/web had 1 ready pods, and has 0/;
  t.match(await migrate(exportFile('cluster', wereReady)), { code: 0, stderr }, 'a script of 0.3.0 goes on');
  t.match(await migrate(file, '--wait', '--timeout=1s'), { code: 1, stderr });
  t.match(await migrate(exportFile('later')), { code: 1, stderr: /this cluster is in use/ });
});
