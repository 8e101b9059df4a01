import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { redateCertificates } from '../../../daemon/pki/testing/dates.ts';
import { builtPrograms, createTestNodesOf, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { MovableClock } from './movable-clock.ts';

/** Hosts that boot without knowing the date, and clusters whose CAs were made on such a host. */
requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

const clock = new MovableClock();
const programs = { ...builtPrograms, balsad: clock.command(builtPrograms.balsad) };
const [server, agent] = createTestNodesOf(t, programs, 2) as [TestNode, TestNode];
t.teardown(() => clock.destroy());
const pkiOf = (node: TestNode): string => join(node.dataDir, 'pki');

await t.test('a first start waits for the clock', async (t) => {
  // The movable clock cannot go back before 2001.
  clock.set((Date.UTC(2005, 0) - Date.now()) / 86_400_000);
  const starting = server.start(120_000, ['--role=server']);
  await eventually('it says why it waits', async () => /waiting for the clock.*says 200[45]/.test(server.tail()));
  t.same(readdirSync(server.dataDir), []);
  clock.set(0);
  await starting;
  await server.kubectl(['create', 'configmap', 'kept', '--from-literal=since=ever']);
});

await t.test('a node that joins with a wrong clock is told so', async (t) => {
  const token = await server.createToken();
  const joining = [`--join=${server.namespace.address}`, `--token=${token}`];
  const behind = new MovableClock();
  t.teardown(() => behind.destroy());
  behind.set(-30);
  const own = [`--data-dir=${agent.dataDir}`, `--run-dir=${agent.runDir}`];
  await t.rejects(
    agent.namespace.exec([...behind.command(builtPrograms.balsad), ...own, ...joining]),
    /this host's clock/,
  );
  t.notOk(existsSync(pkiOf(agent)));
  await agent.start(90_000, joining);
});

await t.test('a cluster whose certificates are all from 1970 comes back by itself', async (t) => {
  await Promise.all([server.stop(), agent.stop()]);
  for (const node of [server, agent]) await redateCertificates(pkiOf(node), new Date(0), pkiOf(server));
  await server.start(90_000, ['--role=server']);
  await agent.start();
  t.equal(await server.kubectl(['get', 'configmap', 'kept', '-o', 'jsonpath={.data.since}']), 'ever');
  t.equal(await server.kubectl(['get', '--raw', `/api/v1/nodes/${agent.name}/proxy/healthz`]), 'ok');
  const renewed = await server.namespace.exec(['cat', join(pkiOf(server), 'ca.crt')]);
  await eventually('pods are given the renewed CA', async () => {
    const published = await server.kubectl(['get', 'configmap', 'kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}']);
    return published === renewed;
  });
});
