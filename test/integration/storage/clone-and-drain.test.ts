// A claim is cloned on its own node and on another. Then the agent is retired with its volumes.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createTestNodes, eventually, requireRoot } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, manifestOf, volumeOf, writeOddFiles } from '../../harness/volumes.ts';

requireRoot();
t.setTimeout(600_000);

const [server, agent] = createTestNodes(t, 2);
await server.start(180_000);
agent.configure(`--join=${server.namespace.address}`, `--token=${await server.createToken()}`);
await agent.start(180_000);

const on = (node) => ({ nodeSelector: { 'kubernetes.io/hostname': node.name } });
await server.kubectl(['cordon', server.name]);
await server.apply(claim('db'), deploymentWithClaim('db'));
await inVolume(server, 'db', 'echo rows > table');
await server.kubectl(['uncordon', server.name]);
const db = await volumeOf(server, 'db');
mkdirSync(join(db.path, 'odd'));
writeOddFiles(join(db.path, 'odd'));
const manifest = manifestOf(join(db.path, 'odd'));

await t.test('a clone has all files before its pod starts, and is a volume of its own', async (t) => {
  const dataSource = { kind: 'PersistentVolumeClaim', name: 'db' };
  const container = { command: ['sh', '-c', 'cat /data/table >> /data/seen; trap exit TERM; sleep 86400 & wait'] };
  const clones = { near: agent, far: server };
  for (const [name, node] of Object.entries(clones))
    await server.apply(claim(name, { dataSource }), deploymentWithClaim(name, { ...on(node), container }));
  for (const [name, node] of Object.entries(clones)) {
    t.equal(await inVolume(server, name, 'grep . seen'), 'rows\n');
    const { path, ...place } = await volumeOf(server, name);
    t.equal(place.node, node.name);
    t.same(manifestOf(join(path, 'odd')), manifest);
    writeFileSync(join(path, 'table'), 'changed');
  }
  t.equal(readFileSync(join(db.path, 'table'), 'utf8'), 'rows\n');
  await eventually('an event tells the consistency', async () =>
    /has been cloned; consistency: Instant/.test(await server.kubectl(['get', 'events'])),
  );
});

const isCordoned = async () =>
  (await server.kubectl(['get', 'node', agent.name, '-o=jsonpath={.spec}'])).includes('unsched');

await t.test('a node with volumes is not removed, and not drained unless all can move', async (t) => {
  const removal = await server.balsactl('node', 'remove', agent.name);
  t.match(removal, { code: 1, stderr: /only copy of these volumes: (default\/(db|near)(, )?){2}.*--move-volumes/ });
  await t.rejects(agent.balsad('leave'), /only copy of these volumes.*--leave-volumes/);
  const drain = await server.balsactl('node', 'drain', agent.name, '--move-volumes');
  t.match(drain, { code: 1, stderr: /no node can take:\n {2}default\/near: .*node selector/ });
  t.notOk(await isCordoned());
  t.equal((await volumeOf(server, 'db')).node, agent.name);
});

await t.test('a drain moves the volumes, also one without a pod, and the node can go', async (t) => {
  await server.kubectl(['delete', 'deployment', 'near', '--cascade=foreground']);
  const { code, stdout, stderr } = await server.balsactl('node', 'drain', agent.name, '--move-volumes', '-o', 'json');
  t.equal(code, 0, stderr);
  t.same(JSON.parse(stdout).moved.sort(), ['default/db', 'default/near']);
  t.ok(await isCordoned());
  t.notOk(existsSync(db.path));
  t.match(await server.balsactl('node', 'remove', agent.name), { code: 0 });
  t.equal(await inVolume(server, 'db', 'cat table'), 'rows\n');
  t.equal(readFileSync(join((await volumeOf(server, 'near')).path, 'table'), 'utf8'), 'changed');
});
