import t from 'tap';
import { duplicateConditionOf } from '../../apimachinery/balsa/duplicate-node.ts';
import { leases, nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { DuplicateMachineError, DuplicateMachineGuard } from './duplicate-machine.ts';

const [first, second] = ['192.0.2.1', '192.0.2.11'];
const key = { name: 'n1' };
const leaseKey = { namespace: 'kube-node-lease', ...key };

/** The Node is the first machine's, which renews the Lease for `aliveMs`. */
async function setUp(aliveMs = 0) {
  const client = new FakeClient();
  const time = { ms: 0 };
  const stamp = () => new Date(time.ms).toISOString();
  await client.create(nodes, { metadata: key });
  await client.create(leases, { metadata: leaseKey, spec: { renewTime: stamp() } });
  const write = (address: string) => {
    const status = {
      addresses: [{ type: 'InternalIP', address }],
      nodeInfo: { bootID: 'boot' },
      conditions: [{ type: 'Ready', status: 'True', lastHeartbeatTime: stamp() }],
    };
    return client.patch(nodes, key, { status }, { type: 'strategic', subresource: 'status' });
  };
  const announce = (message: string) => {
    const conditions = [{ type: 'DuplicateMachine', status: 'True', message }];
    return client.patch(nodes, key, { status: { conditions } }, { type: 'strategic', subresource: 'status' });
  };
  const sleep = async (ms: number) => {
    time.ms += ms;
    if (time.ms <= aliveMs) await client.patch(leases, leaseKey, { spec: { renewTime: stamp() } }, { type: 'merge' });
  };
  const logger = createLogger('test', 'silent');
  const guard = (nodeIp: string, bootId = 'boot') =>
    new DuplicateMachineGuard({ client, nodeName: 'n1', nodeIp, bootId, now: () => time.ms, sleep, logger });
  return { time, write, announce, guard, node: await write(first), read: () => client.get(nodes, key) };
}

t.test('a clone that boots is named, and waits until the original has been silent for a minute', async (t) => {
  const { time, guard, node, read } = await setUp(100_000);
  const clone = guard(second, 'another');
  await clone.waitUntilFree(node);
  t.equal(time.ms, 160_000);
  t.match(duplicateConditionOf(await read())?.message, `the machine at ${second} `);
  t.notOk(duplicateConditionOf(await clone.check(await read())), 'it has taken over');
});

t.test('a new address waits only after a quick reboot, and is no duplicate', async (t) => {
  const { time, guard, node, read } = await setUp();
  await guard(second).waitUntilFree(node);
  await guard(first, 'another').waitUntilFree(node);
  t.equal(time.ms, 0);
  await guard(second, 'another').waitUntilFree(node);
  t.equal(time.ms, 14_000);
  time.ms = 61_000;
  await guard(second, 'another').waitUntilFree(node);
  t.equal(time.ms, 61_000);
  t.notOk(duplicateConditionOf(await read()));
});

t.test('of two that run, the one that overwrote the Node yields', async (t) => {
  const { time, guard, node, write, read } = await setUp();
  const [original, clone] = [guard(first), guard(second)];
  original.remember(node);
  t.notOk(duplicateConditionOf(await original.check(await write(second))), 'an edit without a heartbeat');
  time.ms += 5000;
  clone.remember(await write(second));
  t.ok(duplicateConditionOf(await original.check(await read())));
  original.remember(await write(first));
  await t.rejects(clone.check(await read()), DuplicateMachineError);
  t.ok(duplicateConditionOf(await original.check(await read())));
  time.ms += 60_000;
  t.notOk(duplicateConditionOf(await original.check(await read())), 'the clone is gone');
});

t.test('the annotation names the duplicate, whatever the message says', async (t) => {
  const { time, guard, node, write, read, announce } = await setUp();
  const [original, clone] = [guard(first), guard(second)];
  original.remember(node);
  time.ms += 5000;
  clone.remember(await write(second));
  const named = await original.check(await read());
  t.same(named.metadata.annotations, { 'balsa.io/duplicate-machine': second });
  await announce('in other words');
  await t.resolves(original.check(await read()));
  await t.rejects(clone.check(await write(first)), DuplicateMachineError);
  await original.check(await read());
  time.ms += 60_000;
  t.notOk((await original.check(await read())).metadata.annotations?.['balsa.io/duplicate-machine']);
});
