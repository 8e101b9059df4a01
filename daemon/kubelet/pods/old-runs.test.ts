import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import t from 'tap';
import { eventually } from '../../lib/testing/eventually.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

/** A node on which a container writes a log and a rotated one, and then fails to start if `isBroken` says so. */
async function startLoggingNode(t, isBroken = () => false) {
  const node = await startHollowNode(t);
  const { runtime } = node;
  const start = runtime.startContainer.bind(runtime);
  runtime.startContainer = async (id) => {
    const { logPath } = await runtime.containerStatus(id);
    mkdirSync(dirname(logPath), { recursive: true });
    for (const suffix of ['', '.20260101-000000.gz']) writeFileSync(`${logPath}${suffix}`, 'text');
    await start(id);
    if (!isBroken()) return;
    runtime.exit(id, 128, 'StartError');
    throw new Error('no such program');
  };
  const runs = (name) => [...runtime.containers.values()].filter(({ config }) => config.metadata.name === name);
  /** A new kubelet has no back-off. */
  const reach = (name, count, end = () => {}) =>
    eventually(`run ${count} of ${name}`, async () => {
      if (node.containerOf(name)?.config.metadata.attempt >= count) return true;
      end();
      await node.restart();
    });
  const remains = (name) => {
    const { logPath, mounts } = node.containerOf(name).status;
    return {
      runs: runs(name).map(({ config }) => config.metadata.attempt),
      logs: readdirSync(dirname(logPath)).sort(),
      messages: readdirSync(dirname(mounts.at(-1).hostPath)).sort(),
    };
  };
  const lastTwo = (name) => {
    const last = node.containerOf(name).config.metadata.attempt;
    return {
      runs: [last - 1, last],
      logs: [last - 1, last].flatMap((run) => [`${run}.log`, `${run}.log.20260101-000000.gz`]).sort(),
      messages: runs(name)
        .map(({ status }) => basename(status.mounts.at(-1).hostPath))
        .sort(),
    };
  };
  const keepsLastTwo = (name) =>
    eventually(`two runs of ${name} are left`, () => JSON.stringify(remains(name)) === JSON.stringify(lastTwo(name)));
  return { ...node, reach, keepsLastTwo };
}

const message = { terminationMessagePath: '/dev/termination-log' };

t.test('a crash loop keeps its last two runs, also after a release that kept all logs', async (t) => {
  const node = await startLoggingNode(t);
  await node.run('app', {}, message);
  await node.reach('app', 4, () => node.runtime.exit(node.containerOf('app').status.id, 1));
  t.ok(await node.keepsLastTwo('app'));
  const { logPath, mounts } = node.containerOf('app').status;
  const links = readdirSync(join(logPath, '../../../../containers'));
  t.same(
    links.filter((link) => ![...node.runtime.containers.keys()].some((id) => link.includes(id))),
    [],
  );

  for (const name of ['0.log', '1.log.20250101-000000']) writeFileSync(join(dirname(logPath), name), 'old');
  writeFileSync(join(dirname(mounts.at(-1).hostPath), '0badf00d'), 'old');
  await node.restart();
  t.ok(await node.keepsLastTwo('app'));
});

t.test('so does an init container that cannot start, and lost sandboxes go with their containers', async (t) => {
  const node = await startLoggingNode(t, () => true);
  await node.create('app', { initContainers: [{ name: 'init', image: 'app:v1', ...message }] });
  await node.reach('init', 3);
  await node.keepsLastTwo('init');
  await node.reach('init', 8, () => node.runtime.loseSandbox([...node.runtime.sandboxes.keys()].at(-1)));
  await node.keepsLastTwo('init');
  t.ok(await eventually('old sandboxes are gone', () => node.runtime.sandboxes.size <= 3));
});
