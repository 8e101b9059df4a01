// `balsactl volume convert` on ext4, while a pod writes to two claims.
import { existsSync, readdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { backingOf } from '../../../daemon/volumes/directories/node/backing.ts';
import { sh } from '../../harness/commands.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import {
  claim,
  deploymentWithClaim,
  manifestOf,
  mountFileSystem,
  volumeOf,
  writeOddFiles,
} from '../../harness/volumes.ts';

requireRoot();
t.setTimeout(900_000);

/** Numbers its writes in both volumes, and notes the last number when it stops. */
const writer = `cd /data; touch rows; n=$(wc -l < rows); trap 'stop=1' TERM
while [ -z "$stop" ]; do n=$((n + 1)); echo $n >> rows; echo $n >> /log/rows; sleep 0.1; done
echo $n > last`;

const node = createTestNode(t);
const disk = mountFileSystem(t, 'ext4', 2000, join(node.dataDir, 'local-path'));
const [repository, config] = ['repository', 'backup.yaml'].map((name) => join(node.directory, name));
createRepository(repository, 'secret');
writeFileSync(config, JSON.stringify({ repository, password: 'secret', schedule: '1000d', keep: 'all' }));
await node.start(undefined, ['--disable=ingress', `--backup-config=${config}`]);
await node.apply(
  claim('db', { size: '1Mi', annotations: { volumeType: 'local' } }),
  claim('log', { size: '50Mi', annotations: { volumeType: 'hostPath' } }),
  deploymentWithClaim('db', {
    volumes: [{ name: 'log', persistentVolumeClaim: { claimName: 'log' } }],
    container: { command: ['sh', '-c', writer], volumeMounts: [{ name: 'log', mountPath: '/log' }] },
  }),
);
const [db, log] = [(await volumeOf(node, 'db')).path, (await volumeOf(node, 'log')).path];

const rowsIn = (path: string): number[] => readFileSync(join(path, 'rows'), 'utf8').trim().split('\n').map(Number);
const podUid = () => node.kubectl(['get', 'pods', '-o', 'jsonpath={.items[*].metadata.uid}']);
const backings = () => Promise.all([db, log].map((path) => backingOf(path)));
const namesIn = (name: string): string[] => (existsSync(join(disk, name)) ? readdirSync(join(disk, name)) : []);

await eventually('the pod writes', () => rowsIn(log).length > 1, 120_000);
sh('mkdir odd; head -c 5000000 /dev/urandom > odd/table; chown 70:71 .; chmod 2770 .', db);
writeOddFiles(join(db, 'odd'));
const manifest = manifestOf(join(db, 'odd'));
let advice: string[] = [];

await t.test('a live backup prints the command, which stops no pod while the disk lacks the space', async (t) => {
  const { bavail, bsize } = statfsSync(disk);
  sh(`fallocate -l ${bavail * bsize - 2 ** 25} filler`, disk);
  const { stderr: warning } = await node.balsactl('volume', 'backup', 'db');
  advice = /\(Live\).*: balsactl ([^;\n]+)/.exec(warning)?.[1].split(' ') ?? [];
  t.same(advice, ['volume', 'convert', 'db', '-n', 'default'], warning);

  const before = await podUid();
  const { code, stderr } = await node.balsactl(...advice);
  t.match(stderr, /was not converted: on node \S+: not enough free space/);
  t.same([code, await podUid(), await backings()], [1, before, ['Directory', 'Directory']]);
  rmSync(join(disk, 'filler'));
});

await t.test('a size that is too small fails both claims, and leaves no image', async (t) => {
  const { stderr } = await node.balsactl(...advice, '--size=6Mi');
  t.match(stderr, /default\/db was not converted: 6Mi is too small .*: use --size 1Gi/);
  t.match(stderr, /default\/log was not converted/);
  t.same([namesIn('.balsa-images'), namesIn('.balsa-operations')], [[], []]);
});

await t.test('both claims are converted, also the one whose files exceed its request', async (t) => {
  const { code, stderr } = await node.balsactl(...advice);
  t.equal(code, 0, stderr);
  t.match(stderr, /log, which is backed up with db,.*enforced.*This stops pod db-/s);
  t.same([await backings(), namesIn('.balsa-operations')], [['Image', 'Image'], []]);
  t.equal(await node.kubectl(['get', 'pvc', '-o', 'jsonpath={..capacity.storage}']), '1Gi 50Mi');
  t.same(manifestOf(join(db, 'odd')), manifest);
  t.match(sh('stat -c "%a %u:%g" .', db), /^2770 70:71/);

  const lastRow = Number(readFileSync(join(db, 'last'), 'utf8'));
  await eventually('the new pod writes', () => rowsIn(log).length > lastRow, 120_000);
  const misplaced = [db, log].flatMap((path) => rowsIn(path).filter((row, index) => row !== index + 1));
  t.same(misplaced, [], 'no row is lost');
  t.match(await node.balsactlOutput(...advice), /is file-backed already/);
});

await t.test('they stay file-backed through a backup, a restore and a growth', async (t) => {
  t.match(await node.balsactlOutput('volume', 'backup', 'db'), /\(Instant\)/);
  await node.balsactlOutput('volume', 'restore', 'log', '--no-group', '--yes');
  await node.kubectl(['patch', 'pvc', 'log', '-p', '{"spec":{"resources":{"requests":{"storage":"100Mi"}}}}']);
  await eventually('the volume has grown', () => statfsSync(log).blocks * 4096 > 100 * 2 ** 20, 120_000);
  // The third image is in the trash, with the files that the restore has replaced.
  t.same([await backings(), namesIn('.balsa-images').length], [['Image', 'Image'], 3]);
});
