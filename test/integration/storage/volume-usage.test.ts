import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { disksOf, freeBytesOf } from '../../../daemon/volumes/directories/rules/free-space.ts';
import { createTestNodes, eventually, requireRoot } from '../../harness/test-node.ts';
import {
  claim,
  deploymentWithClaim,
  inVolume,
  localPathClass,
  mountFileSystem,
  volumeOf,
} from '../../harness/volumes.ts';

/** Two nodes with disks of different sizes: where new volumes go, and what each is said to use. */
requireRoot();
t.setTimeout(480_000);

const MiB = 2 ** 20;
const [server, agent] = createTestNodes(t, 2, '--disable=ingress');
mountFileSystem(t, 'ext4', 32, join(server.dataDir, 'local-path'));
symlinkSync(mountFileSystem(t, 'ext4', 256), join(agent.dataDir, 'local-path'));
const classPath = join(mountFileSystem(t, 'ext4', 16), 'not/yet/made');
await server.start();
await agent.start(90_000, [`--join=${server.namespace.address}`, `--token=${await server.createToken()}`]);

const listed = async () => JSON.parse((await server.balsactl('volume', 'list', '-o', 'json')).stdout);
/** On a busy machine, a scrape leaves out what takes too long. */
const scrapeWith = (path: string, ...patterns: RegExp[]) =>
  eventually(`${path} has ${patterns}`, async () => {
    const text = await server.kubectl(['get', '--raw', `/api/v1/nodes/${agent.name}/proxy/${path}`]);
    return patterns.every((pattern) => pattern.test(text)) && text;
  });
await eventually('both nodes take pods, and have told their room', async () => {
  const { items } = JSON.parse(await server.kubectl(['get', 'nodes', '-o', 'json']));
  return items.filter((node) => !node.spec.taints?.length && disksOf(node)?.[0]?.freeBytes).length === 2;
});

await t.test('a volume goes where there is room, and an enforced one waits for it', async (t) => {
  const sizes = { big: '100Mi', idle: '50Mi', small: '1Mi' };
  await server.apply(
    localPathClass('firm', { path: classPath, enforceSize: 'true' }),
    claim('firm', { size: '1Gi', storageClassName: 'firm' }),
    ...Object.entries(sizes).map(([name, size]) => claim(name, { size })),
    ...['firm', ...Object.keys(sizes)].map((name) => deploymentWithClaim(name, { prefers: server })),
  );
  const places = await Promise.all(Object.keys(sizes).map((name) => volumeOf(server, name)));
  t.strictSame(
    places.map(({ node }) => node),
    [agent.name, agent.name, server.name],
  );
  const isExplained = async () =>
    /not enough free storage in \S+made: claim firm needs 1.*, but only [\d.]+Mi is free/.test(
      (await server.balsactl('why', 'deployment/firm')).stdout,
    );
  await eventually('why explains the wait', isExplained, 120_000, 1000);
  const free = freeBytesOf(JSON.parse(await server.kubectl(['get', 'node', agent.name, '-o', 'json'])), classPath);
  t.ok(free > 8 * MiB && free < 16 * MiB, `the class's disk has ${free} bytes free`);
});

await t.test('each volume shows what it uses itself, with a pod or without', async (t) => {
  await inVolume(server, 'big', 'head -c 20000000 /dev/zero > file; ln -f file link; truncate -s 1G hole; sync file');
  await inVolume(server, 'idle', 'head -c 3000000 /dev/zero > file; sync file');
  await server.kubectl(['delete', 'deployment', 'idle', '--cascade=foreground']);
  const du = (path: string) => Number.parseInt(execFileSync('du', ['-sB1', `${path}/`], { encoding: 'utf8' }), 10);
  const measured = async () => {
    const rows = await listed();
    return rows.every(({ path, usedBytes }) => usedBytes === du(path)) && rows;
  };
  const rows = await eventually('the list agrees with du', measured, 120_000, 1000);
  const [big, idle] = ['big', 'idle'].map((name) => rows.find(({ claim }) => claim === `default/${name}`));
  t.match(
    (await server.balsactl('volume', 'list')).stdout,
    /default.big +Delete +\S+ +\S+ +100Mi +19.1MiB +3 +<none>\n/,
  );
  const metrics = await scrapeWith('metrics', /used_bytes.*"big"/, /used_bytes.*"idle"/);
  for (const [name, { usedBytes }] of Object.entries({ big, idle })) {
    const [used, available, capacity] = ['used', 'available', 'capacity'].map((what) =>
      Number(new RegExp(`^kubelet_volume_stats_${what}_bytes.*claim="${name}"} (.*)`, 'm').exec(metrics)?.[1]),
    );
    t.strictSame([used, capacity], [usedBytes, usedBytes + available], `the metrics of ${name}`);
  }
  const { node, pods } = JSON.parse(await scrapeWith('stats/summary', /"pvcRef":{"name":"big"/, /"unusedVolumes":\[{/));
  const ofPods = pods.flatMap(({ volume = [] }) => volume);
  t.has(
    ofPods.find(({ pvcRef }) => pvcRef?.name === 'big'),
    { usedBytes: big.usedBytes, inodesUsed: 3 },
  );
  t.has(node.unusedVolumes[0], { pvcRef: { name: 'idle' }, usedBytes: idle.usedBytes });
});

await t.test('an image has its own figures, and the next claim knows of the room that it took', async (t) => {
  const sized = (name: string) => [
    claim(name, { size: '100Mi', storageClassName: 'sized' }),
    deploymentWithClaim(name),
  ];
  await server.apply(localPathClass('sized', { enforceSize: 'true' }), ...sized('first'));
  await inVolume(server, 'first', 'true');
  await server.apply(...sized('second'));
  const refusal = () => server.kubectl(['get', 'pod', '-l', 'app=second', '-o', 'jsonpath={..conditions[0].message}']);
  t.match(await eventually('the pod is refused', refusal), /2 node.s. did not have enough free storage/);
  const capacity = Number(
    /^kubelet_volume_stats_capacity_bytes.*"first"} (.*)/m.exec(await scrapeWith('metrics', /"first"/))?.[1],
  );
  t.ok(capacity >= 100 * MiB && capacity < 110 * MiB, `its capacity is ${capacity}`);
});

await t.test('a node that hangs leaves only its own volumes unknown', async (t) => {
  process.kill(agent.pid, 'SIGSTOP');
  const { code, stdout, stderr } = await eventually('the other node answers', async () => {
    const result = await server.balsactl('volume', 'list');
    return /default.small .* 1Mi +[\d.]+KiB/.test(result.stdout) && result;
  });
  t.equal(code, 0);
  t.match(stdout, /default.big .* 100Mi +<unknown> +<unknown>/);
  t.match(stderr, `the usage of the volumes on ${agent.name} is unknown`);
});
