import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { startingWith } from '../../../daemon/lib/testing/starting-with.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

/** The daily work with balsactl alone, against a real node: no kubectl in sight. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const node = createTestNode(t);

const balsactl = node.balsactlOutput;

const balsactlProgram = join(import.meta.dirname, '../../../dist/balsactl.js');
const web = readFileSync(join(import.meta.dirname, '../../../docs/examples/web.yaml'), 'utf8');

await t.test('apply, and wait for the rollout', async (t) => {
  await node.start();
  const file = join(t.testdir({ 'web.yaml': web }), 'web.yaml');
  t.match(await balsactl('apply', '-f', file), 'deployment.apps/web created');
  t.match(await balsactl('rollout', 'status', 'deployment/web'), /deployment "web" successfully rolled out\n$/);
});

await t.test('scale', async (t) => {
  t.equal(await balsactl('scale', 'deployment/web', '--replicas', '2'), 'deployment.apps/web scaled\n');
  t.match(await balsactl('rollout', 'status', 'deploy', 'web'), 'successfully rolled out');
  t.match(await balsactl('get', 'deploy', 'web'), /^web +2\/2 /m);
});

await t.test('another version, its history, and back', async (t) => {
  const file = join(t.testdir({ 'web.yaml': web.replaceAll('demo:v1', 'demo:v2') }), 'web.yaml');
  t.match(await balsactl('apply', '--force', '-f', file), 'deployment.apps/web configured');
  await balsactl('rollout', 'status', 'deployment/web');
  t.match(await balsactl('rollout', 'history', 'deployment/web'), /^REVISION +CHANGE-CAUSE\n1 +<none>\n2 +<none>$/m);
  t.equal(await balsactl('rollout', 'undo', 'deployment/web'), 'deployment.apps/web rolled back\n');
  t.match(await balsactl('get', 'deploy', 'web', '-o', 'yaml'), 'image: balsa.local/demo:v1');
  // The controller gives the revision its new number.
  await balsactl('rollout', 'status', 'deployment/web');
  t.match(
    await balsactl('rollout', 'undo', 'deployment/web', '--to-revision', '3'),
    /skipped rollback \(current template already matches revision 3\)/,
  );
  t.equal((await node.balsactl('rollout', 'undo', 'deployment/web', '--to-revision', '99')).code, 1);
});

await t.test('restart', async (t) => {
  t.equal(await balsactl('rollout', 'restart', 'deployment/web'), 'deployment.apps/web restarted\n');
  t.match(await balsactl('rollout', 'status', 'deployment/web'), 'successfully rolled out');
});

await t.test('events and describe', async (t) => {
  t.match(await balsactl('events'), /^LAST SEEN +TYPE +REASON +OBJECT +MESSAGE\n/);
  const scaled = /Normal +ScalingReplicaSet +deployment\/web +Scaled up replica set web-/;
  t.match(await balsactl('events', '--for', 'deployment/web', '--types', 'Normal'), scaled);
  t.notMatch(await balsactl('events', '--for', 'deployment/web'), /pod\/web/);
  const [{ object, events }] = JSON.parse(await balsactl('describe', 'deployment/web', '-o', 'json'));
  t.match(
    { object, events },
    { object: { kind: 'Deployment' }, events: startingWith({ reason: 'ScalingReplicaSet' }) },
  );
  const described = await balsactl('describe', 'deployment/web');
  t.match(described, /^Name: +web\nNamespace: +default\nKind: +Deployment \(apps\/v1\)$/m);
  t.match(described, /^ +\S+.* Normal +ScalingReplicaSet +Scaled up/m);
  t.match(await balsactl('describe', 'node', node.name), /^Status:\n/m);
  const missing = await node.balsactl('describe', 'pod/nobody');
  t.equal(missing.code, 3);
  t.match(missing.stderr, 'pods "nobody" not found');
});

await t.test('into containers, and out of them', async (t) => {
  const pod = await eventually('the old pods are gone', async () => {
    const { items } = JSON.parse(await balsactl('get', 'pods', '-l', 'app=web', '-o', 'json'));
    return items.every(({ metadata }) => metadata.deletionTimestamp === undefined) && items[0].metadata.name;
  });
  const ended = await node.balsactl(
    '-n',
    'default',
    'exec',
    'deploy/web',
    '--',
    'sh',
    '-c',
    'echo out; echo err >&2; exit 7',
  );
  t.same(ended, { code: 7, stdout: 'out\n', stderr: 'err\n' });
  const [program, args] = node.namespace.enter([process.execPath, balsactlProgram, `--kubeconfig=${node.kubeconfig}`]);
  const input = Buffer.alloc(300_000, 'some text\n').toString();
  t.equal(execFileSync(program, [...args, 'exec', '-i', pod, '--', 'cat'], { input, encoding: 'utf8' }), input);
  t.equal((await node.balsactl('exec', 'nobody', '--', 'ls')).code, 3);

  const forward = spawn(program, [...args, 'port-forward', 'service/web', ':80'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.teardown(() => forward.kill());
  const [said] = (await once(forward.stdout, 'data')) as [Buffer];
  const port = /^Forwarding from 127\.0\.0\.1:(\d+) -> 8080\n$/.exec(said.toString())?.[1];
  const [fetcher, url] = node.namespace.enter(['curl', '-s', `http://127.0.0.1:${port}/`]);
  for (const _ of [1, 2]) t.match(execFileSync(fetcher, url, { encoding: 'utf8' }), /^hello from web-/);
  forward.kill();

  const image = ['--image', 'balsa.local/demo:v1', '--restart', 'Never'];
  const tried = [...args, 'run', '-i', '--rm', 'try', ...image, '--', 'sh'];
  t.has(spawnSync(program, tried, { input: 'echo $((6 * 7)); exit 4\n', encoding: 'utf8' }), {
    stdout: '42\n',
    status: 4,
  });
  t.equal(await balsactl('run', 'say', ...image, '--', 'sh', '-c', 'echo one; echo two'), 'pod/say created\n');
  await eventually('it has said all', async () => (await balsactl('logs', 'say')) === 'one\ntwo\n');
  t.equal(await balsactl('logs', '-l', 'run=say', '--tail', '1'), '[say/say] two\n');
  const line = '{"pod":"say","container":"say","line":"two"}\n';
  for (const which of [['say'], ['-l', 'run=say']])
    t.equal(await balsactl('logs', ...which, '--tail', '1', '-o', 'json'), line);
  t.match(JSON.parse(await balsactl('logs', 'say', '--tail', '1', '--timestamps', '-o', 'json')), {
    time: /^\d{4}-.*Z$/,
    line: 'two',
  });
});

await t.test('what is there, and what it means', async (t) => {
  t.equal(await balsactl('label', 'deployment/web', 'tier=front'), 'deployment.apps/web labeled\n');
  const refused = await node.balsactl('label', 'deployment/web', 'tier=back');
  t.match(refused.stderr, "'tier' already has a value (front), and --overwrite is false");
  t.equal(await balsactl('get', 'deploy/web', '-o', 'jsonpath={.metadata.labels.tier}'), 'front');
  t.match(await balsactl('explain', 'deployment.spec.replicas'), /^FIELD: replicas <integer>$/m);
  await eventuallyMatches(
    t,
    () => balsactl('top', 'nodes'),
    new RegExp(`^${node.name} +\\d+m +\\d+% +\\d+Mi +\\d+%$`, 'm'),
  );
  await eventuallyMatches(t, () => balsactl('top', 'pods'), /^web-\S+ +\d+m +\d+Mi$/m);
  t.match(await balsactl('cert', 'list'), /^apiserver +certificate +OU=\S+, CN=kube-apiserver +CN=kubernetes +\d+d$/m);
  t.match(await balsactl('daemon', 'logs', '--tail', '2000'), `node is Ready node="${node.name}"`);
  t.match(await balsactl('compact', '--yes'), /^compacted revision \d+$/m);
  const editor = { ...process.env, EDITOR: "sed -i 's/tier: front/tier: back/'" };
  const [program, args] = node.namespace.enter([process.execPath, balsactlProgram, `--kubeconfig=${node.kubeconfig}`]);
  const edited = execFileSync(program, [...args, 'edit', 'deployment/web'], { env: editor, encoding: 'utf8' });
  t.equal(edited, 'deployment.apps/web edited\n');
  const again = execFileSync(program, [...args, 'edit', 'deploy/web', '-o', 'json'], { env: editor, encoding: 'utf8' });
  t.equal(again, '{"object":"deployment.apps/web","outcome":"unchanged"}\n');
  const clumsy = { ...process.env, TMPDIR: node.directory, EDITOR: "sed -i 's/^  replicas:/ replicas:/'" };
  const broken = spawnSync(program, [...args, 'edit', 'deploy/web'], { env: clumsy, encoding: 'utf8' });
  t.equal(broken.status, 1);
  t.match(broken.stderr, /object\.yaml:\d+: All mapping items must start at the same column/);
  t.match(readFileSync(/kept in (.*)/.exec(broken.stderr)![1]!, 'utf8'), /^ replicas:/m, 'the edit is not lost');
});

await t.test('a snapshot by schedule', async (t) => {
  t.equal(
    await balsactl('snapshot', 'schedule', '--every', '6h', '--keep', '2'),
    'snapshots: every 6h, the last 2 are kept on each server\n',
  );
  const path = await eventually('a snapshot is there', async () => {
    const listed = JSON.parse(await balsactl('snapshot', 'list', '-o', 'json')) as { snapshots: { path: string }[] };
    return listed.snapshots[0]?.path;
  });
  t.match(await balsactl('snapshot', 'status', path), /^Cluster keys: +included/m);
});

await t.test('the cluster is lost, and begins anew from a snapshot', async (t) => {
  const directory = t.testdir();
  const file = join(directory, 'cluster.snapshot');
  const tokens = '/api/v1/namespaces/default/serviceaccounts/default/token';
  const request = JSON.stringify({ apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} });
  const created = await node.kubectl(['create', '--raw', tokens, '-f', '-'], { input: request });
  const { token } = (JSON.parse(created) as { status: { token: string } }).status;
  t.match(JSON.parse(await balsactl('snapshot', 'save', file, '-o', 'json')), { file, hasKeys: true });
  t.equal((await node.balsactl('snapshot', 'save', file)).code, 1, 'a snapshot is not overwritten');
  await node.kubectl(['create', 'configmap', 'later']);
  const [kubeconfig, before] = [
    readFileSync(node.kubeconfig, 'utf8'),
    await balsactl('get', 'deploy', 'web', '-o', 'json'),
  ];

  await node.stop();
  const here = ['--data-dir', node.dataDir, '--node-name', node.name, '--node-ip', node.namespace.address];
  const refused = await node.balsactl('snapshot', 'restore', file, ...here);
  t.match(refused.stderr, /is there already: stop balsad, move it away and restore again/);
  for (const lost of ['pki', 'store', 'admin.kubeconfig']) rmSync(join(node.dataDir, lost), { recursive: true });
  const restored = JSON.parse(await balsactl('snapshot', 'restore', file, ...here, '-o', 'json'));
  t.match(restored, { dataDir: node.dataDir, revision: Number }, 'what was lost is there again');
  await node.start();

  writeFileSync(node.kubeconfig, kubeconfig);
  const uidOf = (json: string): string => (JSON.parse(json) as { metadata: { uid: string } }).metadata.uid;
  t.equal(uidOf(await balsactl('get', 'deploy', 'web', '-o', 'json')), uidOf(before), 'with the old kubeconfig');
  t.equal((await node.balsactl('get', 'configmap', 'later')).code, 3, 'what came after the snapshot is gone');
  const asServiceAccount = [
    '--kubeconfig=/dev/null',
    `--server=https://${node.namespace.address}:6443`,
    `--certificate-authority=${join(node.dataDir, 'pki/ca.crt')}`,
    `--token=${token}`,
  ];
  t.match(
    await node.kubectl([...asServiceAccount, 'get', '--raw', '/api']),
    'APIVersions',
    'tokens are good as before',
  );
  t.match(await balsactl('rollout', 'restart', 'deployment/web'), 'restarted');
  t.match(await balsactl('rollout', 'status', 'deployment/web'), 'successfully rolled out');
});

await t.test('delete', async (t) => {
  t.equal(await balsactl('delete', 'deployment', 'web'), 'deployment.apps/web deleted\n');
  t.equal((await node.balsactl('get', 'deployment', 'web')).code, 3);
  t.equal((await node.balsactl('delete', 'deployment', 'web')).code, 3);
});

await t.test('doctor sees the node that runs, and completion knows the commands', async (t) => {
  const { code, stdout } = await node.balsactl('doctor', '--run-dir', node.runDir, '--data-dir', node.dataDir);
  t.equal(code, 0, stdout);
  t.match(stdout, /^OK +ports +in use by the balsad that runs here$/m);
  t.match(await balsactl('completion', 'bash'), 'complete -F _balsactl balsactl');
});
