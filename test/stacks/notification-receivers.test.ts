// The real Alertmanager and ntfy, from Debian, take a cluster's messages.
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { unpackPackages } from '../../scripts/lib/debian.ts';
import { createTestCluster, eventually, requireRoot } from '../harness/test-node.ts';

requireRoot();
t.setTimeout(1_800_000);

const promisedMs = 180_000;
const debian = unpackPackages({
  suite: 'forky',
  packages: ['prometheus-alertmanager', 'ntfy'],
  withDependencies: true,
});
const cluster = createTestCluster(t, 1);
const [node] = cluster.nodes;
const outside = cluster.outside();
await node.start();

function startDebianProgram(program, ...args) {
  const libraries = join(debian, 'usr/lib/x86_64-linux-gnu');
  const command = [
    join(libraries, 'ld-linux-x86-64.so.2'),
    '--library-path',
    libraries,
    join(debian, 'usr/bin', program),
  ];
  // Alertmanager reads its templates from a fixed path.
  const withOwnShare = ['unshare', '--mount', 'sh', '-ec', 'mount --bind "$0"/usr/share /usr/share; exec "$@"', debian];
  spawn(...outside.enter([...withOwnShare, ...command, ...args]), { cwd: node.directory, stdio: 'ignore' });
}
const ask = (url) => outside.exec(['curl', '-sSf', '--noproxy', '*', url]);

await t.test('the real ntfy and Alertmanager take an open problem, and its end', async (t) => {
  const [ntfy, alerts] = [`http://${outside.address}:2586/balsa`, `http://${outside.address}:9093/api/v2/alerts`];
  writeFileSync(join(node.directory, 'am.yml'), '{ route: { receiver: none }, receivers: [{ name: none }] }');
  startDebianProgram(
    'prometheus-alertmanager',
    '--config.file=am.yml',
    '--storage.path=am',
    '--cluster.listen-address=',
  );
  startDebianProgram('ntfy', 'serve', '--config=/dev/null', '--listen-http=:2586');
  await node.kubectl(['run', 'broken', '--image=balsa.local/demo:v1', '--command', '--', 'false']);
  await eventually('both listen', () => Promise.all([ask(`${ntfy}/json?poll=1`), ask(alerts)]));

  await node.balsactlOutput('config', 'set', `notify-url=${ntfy}`, 'notify-format=ntfy', 'cluster-name=Büro');
  const hasMessage = async () =>
    /"title":"Büro: [^"]*broken.*Cause:.*Next:.*"priority":4/.test(await ask(`${ntfy}/json?poll=1`));
  t.ok(await eventually('ntfy has the problem', hasMessage, promisedMs));

  await node.balsactlOutput('config', 'set', `notify-url=${alerts}`, 'notify-format=alertmanager');
  const isFiring = async () => (await ask(alerts)).includes('"problem":"pod/default/broken"');
  t.ok(await eventually('the alert fires', isFiring, promisedMs));
  await node.kubectl(['delete', 'pod/broken', '--now']);
  t.ok(await eventually('the alert is resolved', async () => !(await isFiring()), promisedMs));
});
