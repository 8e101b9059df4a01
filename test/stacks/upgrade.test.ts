import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import {
  builtPrograms,
  createTestNodesOf,
  eventually,
  type Programs,
  requireRoot,
  type TestNode,
} from '../harness/test-node.ts';
import { deployAndFetch, greeting } from '../integration/installation/web-deployment.ts';
import { nodeDirectory } from './programs.ts';
import { firstRelease, programsOf } from './release.ts';

/** What the first release has stored opens whole, and its clusters can be upgraded while they work. */
requireRoot();
t.setTimeout(1_800_000);
t.jobs = 1;

const released = programsOf(
  firstRelease,
  process.version.startsWith('v20.') ? process.execPath : join(nodeDirectory(20), 'node'),
);

/** Nodes that run the release until `use` says otherwise. */
function createNodes(t: Test) {
  const programs = { ...released };
  return {
    nodes: createTestNodesOf(t, programs, 3) as [TestNode, TestNode, TestNode],
    use: (next: Programs) => Object.assign(programs, next),
  };
}

const stored = `
apiVersion: v1
kind: Secret
metadata: { name: password }
stringData: { password: sealed-by-the-release }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: boats.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: boats, kind: Boat }
  versions:
    - { name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
`;

const database = (nodeName: string): string => `
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  nodeSelector: { kubernetes.io/hostname: ${nodeName} }
  containers: [{ name: db, image: 'balsa.local/demo:v1', volumeMounts: [{ name: data, mountPath: /data }] }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
`;

await t.test('the data directories of a server and an agent, and a snapshot, open whole', async (t) => {
  const { nodes, use } = createNodes(t);
  const [server, agent, spare] = nodes;
  const encryption = join(server.directory, 'encryption.json');
  const providers = [{ aesgcm: { keys: [{ name: 'y', secret: randomBytes(32).toString('base64') }] } }];
  const kind = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
  writeFileSync(encryption, JSON.stringify({ ...kind, resources: [{ resources: ['secrets'], providers }] }));
  for (const node of [server, spare]) node.configure(`--encryption-provider-config=${encryption}`);
  await server.start();
  const token = (await server.balsactl('token', 'create')).stdout.trim();
  await agent.start(90_000, [`--join=${server.namespace.address}`, `--token=${token}`]);
  await deployAndFetch(server);
  await server.kubectl(['apply', '-f', '-'], { input: `${stored}---${database(agent.name)}` });
  const boat = '{"apiVersion":"example.com/v1","kind":"Boat","metadata":{"name":"raft"},"logs":9007199254740993}';
  await eventually('the CRD is served', () => server.kubectl(['apply', '-f', '-'], { input: boat }));
  await server.kubectl(['wait', '--for=condition=Ready', 'pod/db', '--timeout=90s']);
  await server.kubectl(['exec', 'db', '--', 'sh', '-c', 'echo precious > /data/file']);

  const kinds = 'secrets,configmaps,services,deployments,replicasets,boats,pvc,pv,crds';
  const objects = async (node: TestNode) =>
    JSON.parse(await node.kubectl(['get', kinds, '-o', 'json'])).items.map(
      ({ metadata, status: _, ...content }: { metadata: { uid: string }; status: unknown }) => ({
        uid: metadata.uid,
        ...content,
      }),
    );
  const containers = () => server.kubectl(['get', 'pods', '-o', 'jsonpath={..containerID}']);
  const [before, containersBefore] = [await objects(server), await containers()];
  const snapshot = join(server.directory, 'release.snapshot');
  t.equal((await server.balsactl('snapshot', 'save', snapshot)).code, 0);

  use(builtPrograms);
  await server.stop();
  await server.start();
  t.equal(
    await server.kubectl(['exec', 'db', '--', 'cat', '/data/file']),
    'precious\n',
    'an old agent works with the new server',
  );
  await agent.kill();
  await agent.start();
  t.strictSame(await objects(server), before);
  t.match(await deployAndFetch(server), greeting);
  t.equal(await containers(), containersBefore, 'no container was restarted');
  await server.kubectl(['delete', 'pod', 'db', '--grace-period=1']);
  await server.kubectl(['apply', '-f', '-'], { input: database(agent.name) });
  await server.kubectl(['wait', '--for=condition=Ready', 'pod/db', '--timeout=90s']);
  t.equal(await server.kubectl(['exec', 'db', '--', 'cat', '/data/file']), 'precious\n', 'a new pod finds the volume');

  await server.stop();
  const here = ['--data-dir', spare.dataDir, '--node-name', spare.name, '--node-ip', spare.namespace.address];
  const restored = await spare.balsactl('snapshot', 'restore', snapshot, ...here);
  t.equal(restored.code, 0, restored.stderr);
  await spare.start();
  t.strictSame(await objects(spare), before, 'the snapshot has it all');
  const [volume] = readdirSync(join(server.dataDir, 'local-path')).filter((name) => !name.startsWith('.'));
  t.equal(readFileSync(join(server.dataDir, 'local-path', volume!, 'file'), 'utf8'), 'precious\n');
});

await t.test('three servers are upgraded one by one, and no acknowledged write is lost', async (t) => {
  const { nodes, use } = createNodes(t);
  for (const node of nodes) node.configure('--role=server');
  const [first, ...others] = nodes;
  await first.start();
  const token = (await first.balsactl('token', 'create', '--role', 'server')).stdout.trim();
  for (const node of others) await node.start(90_000, [`--join=${first.namespace.address}`, `--token=${token}`]);

  const acknowledged: string[] = [];
  let writing = true;
  t.teardown(() => {
    writing = false;
  });
  const writer = (async () => {
    for (let n = 0; writing && n < 5000; n++) {
      const create = ['--request-timeout=5s', 'create', 'secret', 'generic', `s-${n}`, `--from-literal=n=${n}`];
      if ((await nodes[n % 3]!.tryKubectl(create)).code === 0) acknowledged.push(`secret/s-${n}`);
    }
  })();
  const moreWrites = async () => {
    const wanted = acknowledged.length + 6;
    await eventually('writes go on', async () => acknowledged.length >= wanted, 120_000);
  };

  await moreWrites();
  use(builtPrograms);
  for (const node of nodes) {
    t.equal(await node.stop(), 0);
    await moreWrites();
    await node.start();
    await moreWrites();
  }
  writing = false;
  await writer;
  for (const node of nodes) {
    const present = (await node.kubectl(['get', 'secrets', '-o', 'name'])).split('\n');
    t.same(
      acknowledged.filter((name) => !present.includes(name)),
      [],
      node.name,
    );
  }
  t.equal((await first.balsactl('status')).code, 0);

  const format = () => JSON.parse(readFileSync(join(first.dataDir, 'format.json'), 'utf8')).format;
  t.equal(format(), 1);
  const rotated = await first.balsactl('secrets-encrypt', 'rotate');
  t.equal(rotated.code, 0, rotated.stderr);
  t.equal(format(), 2);
  t.match(
    await others[0].kubectl(['get', acknowledged[0]!, '-o', 'jsonpath={.data.n}']),
    /^\S+$/,
    'old Secrets are still read',
  );
  await first.stop();
  use(released);
  await t.rejects(first.start(), /in format 2/, 'the release does not open what it would misread');
});
