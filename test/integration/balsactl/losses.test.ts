// Commands name what they remove on standard error. Without a terminal, they refuse to destroy what cannot be had back.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { root } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import { object } from '../../harness/manifests.ts';
import { type Command, onTerminal } from '../../harness/terminal.ts';

t.setTimeout(300_000);
const directory = t.testdir();
const cluster = await startCluster({ nodes: 2 });
t.teardown(() => cluster.stop());

const bundle = join(root, 'dist/balsactl.js');
/** With an `answer`, the command has a terminal. */
function balsactl(words: string, editor = '', answer?: string) {
  const env = {
    ...compileCache,
    PATH: process.env['PATH'],
    KUBECONFIG: cluster.kubeconfigPath,
    TMPDIR: directory,
    EDITOR: editor,
  };
  const command: Command = [process.execPath, [bundle, ...words.split(' ')]];
  return runCommand(...(answer ? onTerminal(...command) : command), { cwd: directory, env, input: answer });
}

async function warningsOf(words: string, editor?: string): Promise<string> {
  const { code, stdout, stderr } = await balsactl(words, editor);
  if (code !== 0 || stdout.includes('Warning')) throw new Error(`${words} exits with ${code}: ${stdout}${stderr}`);
  return stderr;
}

/** Returns the warnings of a command that goes on only with `--yes`. */
async function warningsAfterRefusal(words: string, editor?: string): Promise<string> {
  const { code, stderr } = await balsactl(words, editor);
  if (code !== 1 || !stderr.includes('add --yes')) throw new Error(`${words} exits with ${code}: ${stderr}`);
  return warningsOf(`${words} --yes`, editor);
}

function apply(manifest: object, flags = ''): Promise<string> {
  writeFileSync(join(directory, 'manifest.json'), JSON.stringify(manifest));
  return warningsOf(`apply -f manifest.json ${flags}`.trim());
}

const containers = [{ name: 'main', image: 'app' }];
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
const claim = (name: string, metadata: object, spec = {}) =>
  object('v1', 'PersistentVolumeClaim', name, { spec: { ...claimSpec, ...spec } }, metadata);

async function defineKind(group: string, kind: string): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
  const spec = { group, scope: 'Namespaced', names: { kind, plural }, versions };
  await cluster.apply(object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', `${plural}.${group}`, { spec }));
  await cluster.waitFor(`crd/${plural}.${group}`, 'Established');
}

await t.test("a StatefulSet's claims are named when its policy deletes them", async (t) => {
  const labels = { app: 'db' };
  const set = (replicas?: number, whenScaled = 'Delete') =>
    object('apps/v1', 'StatefulSet', 'db', {
      spec: {
        replicas,
        selector: { matchLabels: labels },
        // The pods stay Pending, so that no change of the status makes the edit fail.
        template: { metadata: { labels }, spec: { containers, nodeSelector: { no: 'node' } } },
        podManagementPolicy: 'Parallel',
        volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec }],
        persistentVolumeClaimRetentionPolicy: { whenScaled, whenDeleted: 'Delete' },
      },
    });
  const claimsIn = (text: string) => text.match(/data-db-\d/g);
  t.equal(await apply(set(3)), '');
  for (const ordinal of [0, 1, 2])
    await cluster.waitFor(`pvc/data-db-${ordinal}`, ({ metadata }) => metadata.ownerReferences?.length > 0);

  t.equal(await apply(set(1, 'Retain'), '--dry-run'), '');
  t.same(claimsIn(await apply(set(undefined), '--dry-run')), ['data-db-1', 'data-db-2']);
  t.same(claimsIn(await warningsOf('scale sts/db --replicas 2')), ['data-db-2']);
  await cluster.waitFor('pvc/data-db-2', 'deleted');
  await cluster.waitFor('sts/db', ({ status }) => status?.replicas === 2);
  t.same(claimsIn(await warningsOf('edit sts/db', "sed -i 's/ replicas: 2/ replicas: 1/'")), ['data-db-1']);
  await cluster.waitFor('pvc/data-db-1', 'deleted');
  t.same(claimsIn(await warningsOf('delete sts/db')), ['data-db-0']);
  await cluster.waitFor('pvc/data-db-0', 'deleted');
});

await t.test('a deleted claim or namespace says what becomes of the data', async (t) => {
  await cluster.apply(object('v1', 'Namespace', 'shop'));
  for (const policy of ['Retain', 'Delete']) {
    const name = policy.toLowerCase();
    const spec = {
      accessModes: claimSpec.accessModes,
      capacity: { storage: '1Mi' },
      csi: { driver: 'example.com', volumeHandle: name },
      persistentVolumeReclaimPolicy: policy,
    };
    await cluster.apply(
      object('v1', 'PersistentVolume', name, { spec }),
      claim(name, { namespace: 'shop', labels: { policy } }, { volumeName: name, storageClassName: '' }),
    );
  }
  await cluster.waitFor('pv/retain', ({ status }) => status?.phase === 'Bound');
  t.match(
    await warningsOf('delete pvc -n shop -l policy=Retain'),
    /^.*shop\/retain; its data stays in the volume retain\n$/,
  );
  t.match(
    await warningsAfterRefusal('delete ns shop'),
    /everything in the namespace shop\n.*shop\/delete and all data/,
  );
  await cluster.waitFor('pv/retain', ({ status }) => status?.phase === 'Released');
  t.match(
    await warningsAfterRefusal('edit pv/retain', 'sed -i s/Retain/Delete/'),
    /deletes all data in the volume retain/,
  );
});

await t.test('a deleted CRD or HelmChart names its objects and their claims', async (t) => {
  await defineKind('example.com', 'Database');
  await cluster.apply(object('example.com/v1', 'Database', 'orders'));
  const { apiVersion, kind, metadata } = await cluster.get('databases/orders');
  await cluster.apply(claim('owned', { ownerReferences: [{ apiVersion, kind, name: 'orders', uid: metadata.uid }] }));
  t.match(await warningsOf('delete crd databases.example.com'), /every Database: default\/orders\n.*default\/owned/);

  await defineKind('helm.cattle.io', 'HelmChart');
  const annotations = { 'meta.helm.sh/release-name': 'wiki', 'meta.helm.sh/release-namespace': 'default' };
  await cluster.apply(
    object('helm.cattle.io/v1', 'HelmChart', 'wiki'),
    claim('pages', { annotations }),
    claim('kept', { annotations: { ...annotations, 'helm.sh/resource-policy': 'keep' } }),
  );
  t.match(await warningsOf('delete helmchart wiki'), /^.*release default\/wiki.*\n.*default\/pages.*\n$/);
});

await t.test('apply names the fields that it removes or takes over, without their values', async (t) => {
  const secret = (data: object) => object('v1', 'Secret', 'login', { data });
  await apply(secret({ user: 'YQ==', password: 'Yg==' }));
  t.equal(await apply(secret({ user: 'Yw==' })), 'Warning: secret/login loses .data.password\n');
  await cluster.apply(secret({ host: 'YQ==' }));
  t.match(await apply(secret({ user: 'Yw==', host: 'Yg==' }), '--force'), /--force overrides 1 conflict.*\.data\.host/);
});

await t.test('an edit that has lost a race is told to start again', async (t) => {
  const editor = `"${process.execPath}" "${bundle}" label secret/login a=b && sed -i s/Yw==/YQ==/`;
  const { code, stderr } = await balsactl('edit secret/login', editor);
  t.equal(code, 1);
  t.match(stderr, /hint: someone else changed it meanwhile/);
  t.notMatch(stderr, /--force/);
});

await t.test('label and annotate name what they overwrite, but not the value of an annotation', async (t) => {
  await cluster.apply(object('v1', 'ConfigMap', 'marked', {}, { labels: { a: 'old' }, annotations: { b: 'secret' } }));
  t.equal(await warningsOf('label cm/marked a=new c=d --overwrite'), 'Warning: this replaces the label a=old\n');
  t.equal(await warningsOf('annotate cm/marked b=new --overwrite'), 'Warning: this replaces the annotation b\n');
});

await t.test("a rollout, and a move or a conversion of a claim, name the pods' temporary files", async (t) => {
  const labels = { app: 'cache' };
  const volumes = [
    { name: 'scratch', emptyDir: {} },
    { name: 'data', persistentVolumeClaim: { claimName: 'absent' } },
  ];
  const template = { metadata: { labels }, spec: { containers, volumes } };
  await cluster.apply(
    object('apps/v1', 'Deployment', 'cache', { spec: { selector: { matchLabels: labels }, template } }),
  );
  const hasRevision = (revision: string) =>
    cluster.waitFor(
      'deploy/cache',
      ({ metadata }) => metadata.annotations?.['deployment.kubernetes.io/revision'] === revision,
    );
  const loss = /^Warning: .*cache.* loses the files in its emptyDir volume scratch\n/;

  await hasRevision('1');
  t.match(await warningsOf('rollout restart deploy/cache'), loss);
  await hasRevision('2');
  t.match(await warningsOf('rollout undo deploy/cache'), loss);
  t.equal(await warningsOf('rollout pause deploy/cache'), '');
  t.match(await warningsOf('rollout resume deploy/cache'), loss);

  await cluster.waitFor('deploy/cache', ({ status }) => status?.replicas > 0);
  // The question comes before the server refuses the claim.
  for (const words of ['volume move absent --to node-2', 'volume convert absent'])
    t.match(
      (await balsactl(words)).stderr,
      /^Warning: .*default\/cache-.*emptyDir volume scratch\n.*add --yes/s,
      words,
    );
});

await t.test('a removed volume names its directory and its former claim', async (t) => {
  const path = '/var/lib/balsa/local-path/pvc-old_default_orders';
  const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['node-1'] };
  const spec = {
    accessModes: claimSpec.accessModes,
    capacity: { storage: '1Mi' },
    hostPath: { path },
    claimRef: { namespace: 'default', name: 'orders', uid: 'gone' },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
  };
  const annotations = { 'pv.kubernetes.io/provisioned-by': 'balsa.io/local-path' };
  await cluster.apply(object('v1', 'PersistentVolume', 'pvc-old', { spec }, { annotations }));
  await cluster.waitFor('pv/pvc-old', ({ status }) => status?.phase === 'Released');
  t.match(
    (await balsactl('volume remove pvc-old --timeout=1s')).stderr,
    `Warning: this moves the files in ${path} on node-1, which belonged to the claim default/orders, to the trash`,
  );
});

await t.test('a compaction and a rotation of the CAs name what is no longer valid', async (t) => {
  t.match(await warningsAfterRefusal('compact'), /^Warning: history and undo lose the earlier states/);
  t.match((await balsactl('ca rotate')).stderr, /^Warning: a rotation invalidates all join tokens/);
});

await t.test('commands name the files and options that they replace or delete on this machine', async (t) => {
  const write = (name: string, text = ''): void => {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  };
  for (const words of ['support-bundle --force', `migrate export --from ${cluster.kubeconfigPath}`]) {
    write('taken');
    t.match(await warningsOf(`${words} taken`), /^Warning: this replaces the file .*taken$/m, words);
  }

  write('image/etc/default/balsad', 'BALSA_NODE_LABEL=a=1,b=2\n');
  t.match(await warningsOf('install --root image --node-label a=1'), /^Warning: node-label loses b=2/);

  const clusters = `balsa-dev-${process.geteuid!()}`;
  mkdirSync(join(directory, clusters), { mode: 0o700 });
  write(`${clusters}/dev/node-1/var/lib/balsa-dev/local-path/pvc-1/file`);
  t.equal(await warningsAfterRefusal('dev down'), 'Warning: this deletes all data in the volume pvc-1\n');
});

await t.test('a drain and a removal ask before they take pods and files that do not come back', async (t) => {
  await warningsOf('delete deploy/cache');
  await eventually('its pods are gone', async () => !(await balsactl('get pods')).stdout.includes('cache'));
  for (const nodeName of ['node-1', 'node-2'])
    await cluster.apply(
      object('v1', 'Pod', nodeName, { spec: { nodeName, containers, volumes: [{ name: 'work', emptyDir: {} }] } }),
    );
  t.match(await balsactl('node drain node-1 --dry-run'), { code: 0, stdout: /has no controller/ });
  const refusal = { code: 1, stderr: /add --force --delete-emptydir-data, or --yes/ };
  for (const words of ['node drain node-1', 'node remove node-2', 'delete node node-2'])
    t.match(await balsactl(words), words.startsWith('node') ? refusal : { code: 1, stderr: 'add --yes' }, words);
  t.match(await balsactl('node drain node-1 --force'), { code: 1, stderr: 'add --delete-emptydir-data,' });
  t.match(await balsactl('node remove node-2', '', 'n\n'), { code: 1, stderr: 'cancelled' });
  for (const name of ['node-1', 'node-2']) {
    t.notOk((await cluster.get(`node/${name}`)).spec.unschedulable);
    t.notOk((await cluster.get(`pod/${name}`)).metadata.deletionTimestamp);
  }

  t.match(
    await warningsOf('node drain node-1 --force --delete-emptydir-data --ignore-daemonsets'),
    /^.*default\/node-1 has no controller.*\n.*emptyDir volume work\n.*because fast-failover is off.*\n$/,
  );
  t.match(await balsactl('node remove node-2', '', 'y\n'), {
    code: 0,
    stdout: /^.*default\/node-2 has no controller.*\n.*emptyDir volume work\n.*pods have left.*Node object is deleted/s,
  });
});

await t.test('a dry run and a drain name the budget that holds a pod', async (t) => {
  await warningsOf('node uncordon node-1');
  const selector = { matchLabels: { app: 'strict' } };
  const nodeSelector = { 'kubernetes.io/hostname': 'node-1' };
  const template = { metadata: { labels: selector.matchLabels }, spec: { containers, nodeSelector } };
  await cluster.apply(object('apps/v1', 'Deployment', 'strict', { spec: { selector, template } }));
  await cluster.apply(object('policy/v1', 'PodDisruptionBudget', 'strict', { spec: { selector, maxUnavailable: 0 } }));
  await eventually('the budget counts its pod', async () =>
    /"currentHealthy": 1/.test((await balsactl('get poddisruptionbudget strict -o json')).stdout),
  );

  const { obstacles } = JSON.parse((await balsactl('node drain node-1 --dry-run -o json')).stdout);
  t.equal(obstacles.length, 1);
  t.match(obstacles, [{ reason: 'DisruptionBudget', message: /default\/strict allows the eviction of none/ }]);
  t.match(
    await balsactl('node drain node-1 --timeout=0'),
    { code: 1, stderr: /default\/strict .*the drain waits.*pods are left/s },
    'the drain names the budget, but does not put off the cordon for it',
  );
});
