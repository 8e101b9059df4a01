// What the last release has stored opens whole, and its clusters can be upgraded while they work.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { smallArchive } from '../../ctl/upgrade/testing/small-archive.ts';
import { version } from '../../daemon/lib/version.ts';
import { joinFlags } from '../harness/cluster.ts';
import { runCommand } from '../harness/commands.ts';
import { TestEtcd } from '../harness/test-etcd.ts';
import {
  builtPrograms,
  createTestNodesOf,
  eventually,
  type Programs,
  requireRoot,
  type TestNode,
} from '../harness/test-node.ts';
import { deployAndFetch, greeting } from '../integration/installation/web-deployment.ts';
import { previousRelease, programsOf } from './release.ts';
import {
  type Contents,
  checkContents,
  checkVolume,
  containers,
  contentsOf,
  expose,
  formatOf,
  history,
  inDatabase,
  objects,
  populate,
  startDatabase,
} from './stored-data.ts';

requireRoot();
t.setTimeout(3_600_000);
t.jobs = 3;

const released = programsOf(previousRelease);

/** Nodes that run the release until `use` says otherwise. */
function createNodes(t: Test) {
  const programs = { ...released };
  return {
    nodes: createTestNodesOf(t, programs, 3) as [TestNode, TestNode, TestNode],
    use: (next: Programs) => Object.assign(programs, next),
  };
}

async function checkKept(t: Test, server: TestNode, host: TestNode, before: Contents) {
  await checkContents(t, server, before);
  t.match(await deployAndFetch(server), greeting);
  await expose(server, host, 'after');
  t.equal(await containers(server), before.containers, 'no container was restarted');
  await server.kubectl(['delete', 'pod', 'db', '--grace-period=1']);
  await startDatabase(server, host);
  await checkVolume(t, server);
}

async function checkVersion(t: Test, server: TestNode): Promise<void> {
  const head = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: new URL('.', import.meta.url), encoding: 'utf8' });
  t.equal(JSON.parse(await server.kubectl(['get', '--raw', '/version'])).gitCommit, head.trim());
  t.match(await server.balsad('--version'), `${version}+${head.slice(0, 12)}`);
}

/** Restarts `nodes`, of which the server is the last, with the last release. */
async function goBackWithData(t: Test, nodes: readonly TestNode[]): Promise<void> {
  const [host, server] = [nodes[0]!, nodes.at(-1)!];
  await server.kubectl(['create', 'secret', 'generic', 'newer', '--from-literal=by=the-newer-release']);
  const before = {
    objects: await objects(server),
    history: await history(server),
    containers: await containers(server),
  };
  for (const node of nodes) {
    await node.stop();
    await node.start();
  }
  t.strictSame(await objects(server), before.objects, 'the last release has all objects');
  t.strictSame(await history(server), before.history);
  await expose(server, host, 'back');
  t.equal(await containers(server), before.containers, 'going back restarts no container');
}

/** Runs the numbered steps of the guide's section. */
async function goBackToSnapshot(
  server: TestNode,
  agent: TestNode,
  snapshot: string,
  install: () => void,
): Promise<void> {
  const guide = readFileSync(new URL('../../docs/guide/upgrade.md', import.meta.url), 'utf8');
  const section = guide.split(/^#+ /m).find((text) => text.startsWith('Go back to a snapshot'))!;
  const [, ...steps] = section.split(/^\d\. /m);
  for (const step of steps) {
    const [program, ...args] =
      /^ {7}(.+)/m
        .exec(step)?.[1]
        ?.replace(/\S+\.snapshot/, snapshot)
        .split(' ') ?? [];
    if (step.startsWith('Install')) install();
    else if (step.startsWith('Start')) for (const node of [server, agent]) await node.start();
    else if (program === 'balsad')
      await Promise.all(
        (step.startsWith('On every node') ? [server, agent] : [server]).map((node) => node.balsad(...args)),
      );
    else {
      const { code, stderr } = await server.balsactl(...args, ...server.identityFlags);
      if (code !== 0) throw new Error(`${step}${stderr}`);
    }
  }
}

/** `balsactl upgrade` reaches both nodes, and leaves them alone. */
async function checkSkipped(t: Test, server: TestNode, agent: TestNode): Promise<void> {
  const { code, stdout, stderr } = await server.balsactl('upgrade', smallArchive(server.directory));
  t.match({ code, stderr }, { code: 1, stderr: 'every node is skipped' });
  t.match(
    stdout,
    `${server.name}: skipped: it was not installed from an archive\n${agent.name}: skipped: it was not installed`,
  );
}

async function upgradeServerAndAgent(t: Test): Promise<void> {
  const { nodes, use } = createNodes(t);
  const [server, agent, spare] = nodes;
  await server.start();
  await agent.start(90_000, await joinFlags(server));
  await populate(server, agent);
  const before = await contentsOf(server);
  const snapshot = join(server.directory, 'release.snapshot');
  t.equal((await server.balsactl('snapshot', 'save', snapshot)).code, 0);

  use(builtPrograms);
  await server.stop();
  await server.start();
  await checkVersion(t, server);
  t.equal(await inDatabase(server, 'cat /data/file'), 'precious\n', 'an old agent works with the new server');
  await checkSkipped(t, server, agent);
  await agent.kill();
  await agent.start();
  await checkKept(t, server, agent, before);
  t.same([server, agent].map(formatOf), [2, 1]);
  await checkSkipped(t, server, agent);
  const proxied = await server.tryKubectl(['get', '--raw', `/api/v1/nodes/${agent.name}/proxy/upgrade`]);
  t.match(proxied.stderr, 'only balsactl upgrade', 'nodes/proxy gives no right to upgrade');

  use(released);
  await goBackWithData(t, [agent, server]);
  t.equal(await inDatabase(server, 'cat /data/file'), 'precious\n', 'the volume has survived going back');

  use(builtPrograms);
  for (const node of [server, agent]) {
    await node.stop();
    await node.start();
  }
  await goBackToSnapshot(server, agent, snapshot, () => use(released));
  t.strictSame(await objects(server), before.objects, 'the last release has the objects of its snapshot');
  await expose(server, agent, 'back');
  t.equal(await inDatabase(server, 'cat /data/file'), 'precious\n', 'and going back to a snapshot');

  use(builtPrograms);
  await server.stop();
  const restored = await spare.balsactl('snapshot', 'restore', snapshot, ...spare.identityFlags);
  t.equal(restored.code, 0, restored.stderr);
  await spare.start();
  t.strictSame(await objects(spare), before.objects, 'the snapshot has it all');
  const volume = await spare.kubectl(['get', 'pv', '-o', 'jsonpath={.items[0].spec.*.path}']);
  t.equal(readFileSync(join(volume, 'file'), 'utf8'), 'precious\n');
}

async function upgradeOnEtcd(t: Test): Promise<void> {
  const { nodes, use } = createNodes(t);
  const [server, etcdHost] = nodes;
  const etcd = new TestEtcd(etcdHost.namespace);
  t.teardown(() => etcd.destroy());
  etcd.start();
  server.configure(...etcd.flags);
  await server.start();
  await populate(server, server);
  const before = await contentsOf(server);
  t.equal(formatOf(server), 3);

  use(builtPrograms);
  await server.stop();
  await server.start();
  await checkKept(t, server, server, before);
  t.equal(formatOf(server), 3);
  use(released);
  await goBackWithData(t, [server]);
}

/** Returns whether the server has acknowledged the Secret. A loop of kubectl would keep a core busy. */
async function createSecret({ dataDir, namespace }: TestNode, n: number): Promise<boolean> {
  const pki = join(dataDir, 'pki');
  const tls = ['--cacert', `${pki}/ca.crt`, '--cert', `${pki}/admin.crt`, '--key', `${pki}/admin.key`];
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: `s-${n}` }, data: { n: btoa(String(n)) } };
  const url = `https://${namespace.address}:6443/api/v1/namespaces/default/secrets`;
  const curl = ['curl', '-sf', '-m', '5', '--noproxy', '*', ...tls, '--json', JSON.stringify(secret), url];
  return (await runCommand(...namespace.enter(curl))).code === 0;
}

async function upgradeThreeServers(t: Test): Promise<void> {
  const { nodes, use } = createNodes(t);
  for (const node of nodes) node.configure('--role=server');
  const [first, ...others] = nodes;
  await first.start();
  const joining = await joinFlags(first, 'server');
  for (const node of others) await node.start(90_000, joining);

  const acknowledged: string[] = [];
  let writing = true;
  t.teardown(() => {
    writing = false;
  });
  const writer = (async () => {
    for (let n = 0; writing && n < 5000; n++) {
      if (await createSecret(nodes[n % 3]!, n)) acknowledged.push(`secret/s-${n}`);
      await delay(250);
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
  const status = await first.balsactl('status');
  t.equal(status.code, 0, 'the cluster is healthy', status);

  const rotated = await first.balsactl('secrets-encrypt', 'rotate');
  t.equal(rotated.code, 0, rotated.stderr);
  t.equal(formatOf(first), 2);
  t.match(
    await others[0].kubectl(['get', acknowledged[0]!, '-o', 'jsonpath={.data.n}']),
    /^\S+$/,
    'old Secrets are still read',
  );

  use(released);
  const secrets = (node: TestNode) => node.kubectl(['get', 'secrets', '-o', 'jsonpath={..data}']);
  const before = await secrets(first);
  for (const node of nodes) {
    await node.stop();
    await node.start();
    t.equal(await secrets(node), before, `${node.name} has gone back with its data`);
  }
}

const timeout = 900_000;
t.test('the data directories of a server and an agent, and a snapshot, open whole', { timeout }, upgradeServerAndAgent);
t.test('three servers are upgraded one by one, and no acknowledged write is lost', { timeout }, upgradeThreeServers);
t.test('a server on an external etcd keeps its cluster', { timeout }, upgradeOnEtcd);
