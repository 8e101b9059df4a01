// Each disk of real nodes fails in each way, and recovers. Each fault gives one notification and one all-clear.
// The tests of eviction and of the store's reserve have the other full disks.

import { execFileSync } from 'node:child_process';
import { cpSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { FailingDisk } from '../harness/failing-disk.ts';
import { cutPower } from '../harness/reboot.ts';
import { startNotificationReceiver } from '../harness/receiver.ts';
import { createTestCluster, eventually, requireRoot } from '../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume } from '../harness/volumes.ts';
import { leaderOf } from '../rigs/chaos/chaos.ts';

requireRoot();
t.setTimeout(7_200_000);
const timeoutMs = 90_000;
const words = { 'read-only': /is read-only/, slow: /is slow|hangs/, hung: /hangs/, full: /is full/ };

const cluster = createTestCluster(t, 4);
const [agent, ...servers] = cluster.nodes;
const receiver = await startNotificationReceiver(cluster.outside());
const diskOf = (node, name) => new FailingDisk(t, join(node.dataDir, name));
const stores = new Map();
const ofAgent = Object.fromEntries(
  ['local-path', 'kubelet', 'containerd/root'].map((name) => [name, diskOf(agent, name)]),
);
const [first, ...others] = servers;
const joining = async (role) => [`--join=${first.namespace.address}`, `--token=${await first.createToken(role)}`];

await t.test('the nodes start', { timeout: 600_000 }, async () => {
  for (const server of servers) server.configure('--role=server');
  await first.start();
  for (const server of others) await server.start(undefined, await joining('server'));
  // A node that has a folder `store` does not join, so each store moves to its disk afterwards.
  for (const server of servers) {
    const [store, aside] = [join(server.dataDir, 'store'), join(server.directory, 'store')];
    await server.stop();
    renameSync(store, aside);
    stores.set(server, diskOf(server, 'store'));
    cpSync(aside, store, { recursive: true });
    // An error of the disk loses what is not synced.
    execFileSync('sync', ['--file-system', store]);
    await server.start();
  }
  await agent.start(undefined, await joining('agent'));
});

/** Waits until the command fails, with a line that names the disk and its fault. */
const untilNamed = (server, disk, fault, ...command) =>
  eventually(
    `${command.join(' ')} names ${disk.directory}`,
    async () => {
      const { code, stdout, stderr } = await server.balsactl(...command);
      const isNamed = stdout.split('\n').some((line) => line.includes(disk.directory) && words[fault].test(line));
      if (code !== 1 || !isNamed) throw new Error(stdout + stderr);
      return true;
    },
    timeoutMs,
    10_000,
  );

/** A new URL is a new receiver, for which the faults of one node are no problem that flaps. */
const notifyAnew = () => first.balsactlOutput('config', 'set', `notify-url=${receiver.url}/news#${Date.now()}`);

async function untilHealthy() {
  const status = async () => {
    const { code, stdout } = await first.balsactl('status');
    return code === 0 || Promise.reject(new Error(stdout));
  };
  await eventually('the cluster is healthy', status, timeoutMs, 5000);
}

/** Returns a function that waits for the all-clear. */
async function expectNotification(t, disk, fault) {
  const messages = await receiver.next();
  t.match(messages.join(), /^\+[^ ,]+$/, messages.join());
  const text = receiver.texts().at(-1);
  t.ok(text.includes(disk.directory) && words[fault].test(text), text);
  return async () => t.strictSame(await receiver.next(), [messages[0].replaceAll('+', '-')]);
}

for (const fault of ['slow', 'hung', 'read-only'])
  await t.test(`the leader's store is ${fault}`, { timeout: 600_000 }, async (t) => {
    await notifyAnew();
    const leader = leaderOf(servers);
    const [disk, other] = [stores.get(leader), servers.find((server) => server !== leader)];
    t.teardown(() => disk.recover());
    disk.fail(fault);
    await eventually('it hands over', () => leaderOf(servers) !== leader, timeoutMs);
    await eventually('a write', () => other.kubectl(['create', 'configmap', `${fault}-${Date.now()}`]));
    t.ok(await untilNamed(other, disk, fault, 'status'));
    t.ok(await untilNamed(other, disk, fault, 'why', `node/${leader.name}`));
    const expectAllClear = await expectNotification(t, disk, fault);
    disk.recover();
    if (fault === 'read-only') {
      await leader.kill();
      disk.remount();
      await leader.start();
    }
    await untilHealthy();
    await expectAllClear();
  });

for (const [name, disk] of Object.entries(ofAgent))
  for (const fault of Object.keys(words).filter((one) => one !== 'full' || name === 'local-path'))
    await t.test(`the agent's ${name} is ${fault}`, { timeout: 600_000 }, async (t) => {
      await notifyAnew();
      const app = `${name.split('/')[0]}-${fault}`;
      t.teardown(() => disk.recover());
      // A disk of volumes is checked only while it is in use.
      for (let i = 0; i < 30; i++) writeFileSync(join(disk.directory, 'in-use'), app, { flush: true });
      disk.fail(fault);
      t.ok(await untilNamed(first, disk, fault, 'status'));
      t.ok(await untilNamed(first, disk, fault, 'why', `node/${agent.name}`));
      const expectAllClear = await expectNotification(t, disk, fault);
      await first.apply(claim(app), deploymentWithClaim(app));
      const conditions = ['get', 'pods', `--selector=app=${app}`, '-o', 'jsonpath={.items[0].status.conditions}'];
      t.match(await eventually('a decision', async () => (await first.kubectl(conditions)) || false), 'Unschedulable');
      t.ok(await untilNamed(first, disk, fault, 'why', `deployment/${app}`));
      disk.recover();
      if (fault === 'read-only') {
        await cutPower(agent);
        for (const each of Object.values(ofAgent)) each.remount();
        await agent.start();
      }
      t.equal(await inVolume(first, app, 'echo written > file; cat file'), 'written\n');
      await untilHealthy();
      await expectAllClear();
    });
