// `balsactl volume move` between a server and an agent behind NAT, while a pod writes.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { sh } from '../../harness/commands.ts';
import { eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import {
  claim,
  deploymentWithClaim,
  manifestOf,
  mountFileSystem,
  volumeOf,
  writeOddFiles,
} from '../../harness/volumes.ts';
import { createServerAndHiddenAgent } from '../network/matrix/nat-networks.ts';

requireRoot();
t.setTimeout(600_000);

/** Numbers its writes in both volumes, and goes on from the last. Its very last write keeps a file's size and mtime. */
const writer = `cd /data; touch rows; n=$(wc -l < rows); trap 'stop=1' TERM
while [ -z "$stop" ]; do n=$((n + 1)); echo $n >> rows; echo $n >> /log/rows; echo $n > temporary-$n; sleep 0.02; rm temporary-$n; done
printf %08d $n > last; touch -t 200001010000 last`;

t.test('volumes move between a server and an agent behind NAT', async (t) => {
  t.setTimeout(600_000);
  const { server, agent, joinAddress } = createServerAndHiddenAgent(t);
  const agentDisk = mountFileSystem(t, 'ext4', 64, join(agent.dataDir, 'local-path'));
  await server.start(180_000);
  agent.configure(`--join=${joinAddress}`, `--token=${await server.createToken()}`);

  await server.apply(
    claim('db', { annotations: { volumeType: 'local' } }),
    claim('log', { annotations: { volumeType: 'hostPath' } }),
    deploymentWithClaim('db', {
      prefers: server,
      volumes: [{ name: 'log', persistentVolumeClaim: { claimName: 'log' } }],
      container: { command: ['sh', '-c', writer], volumeMounts: [{ name: 'log', mountPath: '/log', subPath: 'sub' }] },
    }),
  );
  const [db] = [await volumeOf(server, 'db'), await volumeOf(server, 'log')];
  await agent.start(180_000);

  const rowsIn = (file: string): number[] =>
    existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean).map(Number) : [];
  const podUid = () => server.kubectl(['get', 'pods', '-o', 'jsonpath={.items[*].metadata.uid}']);
  const move = (to: TestNode) => server.balsactl('volume', 'move', 'db', '--to', to.name);

  await eventually('the pod writes', () => rowsIn(join(db.path, 'rows')).length > 0, 120_000);
  sh('printf %08d 0 > last; touch -d "2000-01-01 UTC" last; chown 70:71 .; chmod 2770 .', db.path);
  mkdirSync(join(db.path, 'odd'));
  writeOddFiles(join(db.path, 'odd'));
  const manifest = manifestOf(join(db.path, 'odd'));

  await t.test('not enough free space is refused before the pod stops', async (t) => {
    sh('fallocate -l 80M large', db.path);
    const before = await podUid();
    const { code, stderr } = await move(agent);
    t.equal(code, 1);
    t.match(stderr, /default\/db was not moved: on node \S+: not enough free space: the volume needs 8\d MiB/);
    t.match(stderr, /default\/log was not moved/);
    t.equal(await podUid(), before);
    sh('rm large', db.path);
  });

  for (const [from, to] of [
    [server, agent],
    [agent, server],
  ])
    await t.test(`both volumes of a pod move to the ${to === agent ? 'agent' : 'server again'}`, async (t) => {
      const old = await Promise.all([volumeOf(server, 'db'), volumeOf(server, 'log')]);
      const rowsBefore = rowsIn(join(old[0].path, 'rows')).length;
      for (const { code, stdout, stderr } of await Promise.all([move(to), ...(to === server ? [move(to)] : [])])) {
        t.equal(code, 0, stderr);
        t.match(stdout, /default\/db/);
      }
      const [data, log] = await Promise.all([volumeOf(server, 'db'), volumeOf(server, 'log')]);
      for (const [index, { name, node, path }] of [data, log].entries()) {
        t.same([name, node, dirname(path)], [old[index].name, to.name, join(to.dataDir, 'local-path')]);
        t.notOk(existsSync(old[index].path), `the files have left ${from.name}`);
      }
      const lastRow = Number(readFileSync(join(data.path, 'last'), 'utf8'));
      t.ok(lastRow >= rowsBefore, "the old pod's last write is there");
      await eventually('the new pod writes', () => rowsIn(join(log.path, 'sub/rows')).length > lastRow, 120_000);
      for (const file of [join(data.path, 'rows'), join(log.path, 'sub/rows')])
        t.equal(
          rowsIn(file).findIndex((row, index) => row !== index + 1),
          -1,
          'no row is missing',
        );
      t.same(manifestOf(join(data.path, 'odd')), manifest);
      t.equal(execFileSync('stat', ['-c', '%a %u:%g', data.path], { encoding: 'utf8' }), '2770 70:71\n');
      const { items } = JSON.parse(await server.kubectl(['get', 'pvc', '-o', 'json']));
      for (const { metadata, status } of items)
        t.same([status.phase, metadata.annotations['volume.kubernetes.io/selected-node']], ['Bound', to.name]);
    });

  await t.test('nothing is left behind', async (t) => {
    const rows = JSON.parse((await server.balsactl('volume', 'list', '-o', 'json')).stdout);
    t.same(
      rows.map(({ status, node }) => [status, node]),
      Array(2).fill(['Bound', server.name]),
    );
    t.same(
      readdirSync(agentDisk, { recursive: true }).filter((name) => name.includes('pvc-')),
      [],
    );
  });

  await t.test('a volume that no pod has mounted yet is not missing', async (t) => {
    await server.apply(claim('unused', { annotations: { 'volume.kubernetes.io/selected-node': server.name } }));
    await volumeOf(server, 'unused');
    const { code, stderr } = await server.balsactl('volume', 'move', 'unused', '--to', agent.name);
    t.equal(code, 0, stderr);
    t.ok(existsSync((await volumeOf(server, 'unused')).path));
  });
});
