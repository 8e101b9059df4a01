import { pino } from 'pino';
import t, { type Test } from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { networkpolicies } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { withOverrides } from '../../client/with-overrides.ts';
import { eventually, until } from '../../lib/testing/eventually.ts';
import type { Netlink } from '../../netlink/netlink.ts';
import { startNetworkPolicy } from './network-policy.ts';

async function holdsPodsWhileBroken(
  t: Test,
  part: 'networkpolicies' | 'pods' | 'kernel',
  cause: RegExp,
): Promise<void> {
  let broken: string | undefined = part;
  const client = new FakeClient();
  client.seed(networkpolicies, { metadata: { name: 'deny', namespace: 'default' }, spec: { podSelector: {} } });
  client.react(({ resource }) => {
    if (broken === resource) throw new Error('unavailable');
  });
  const netlink = {
    monitor: () => () => {},
    nftablesTable: async () => 1,
    nftablesCommit: async () => {
      if (broken === 'pods') t.fail('rules without the pods replace those of the last run');
      if (broken === 'kernel') throw new Error('not supported');
    },
  } as unknown as Netlink;
  const logger = pino({ level: 'silent' });
  const enforcer = await startNetworkPolicy({ client, netlink, nodeName: 'here', timeoutMs: 50, logger });
  // The timers of a waiting enforcer do not keep the process alive.
  const alive = setInterval(() => {}, 1000);
  t.teardown(() => enforcer.stop().finally(() => clearInterval(alive)));
  const isolate = () => enforcer.isolate(pod('web', { nodeName: 'here' }, { namespace: 'default' }), ['10.0.0.1']);
  await until(() => cause.test(enforcer.problem() ?? ''));
  await t.rejects(isolate(), cause);
  t.ok(enforcer.mayHavePolicies());
  broken = undefined;
  await eventually('the pod may start', () => isolate().then(() => true));
  t.equal(enforcer.problem(), undefined);
}

t.test('pods wait, and the status says why, while policies cannot be read', (t) =>
  holdsPodsWhileBroken(t, 'networkpolicies', /cannot list NetworkPolicies/),
);

t.test('the same while pods cannot be read', (t) => holdsPodsWhileBroken(t, 'pods', /cannot list/));

t.test('the pods of the cluster are watched only while there is a policy', async (t) => {
  const client = new FakeClient();
  const watched = new Set<string>();
  const onInformer: ApiClient['onInformer'] = ({ resource }) => {
    watched.add(resource);
    return () => watched.delete(resource);
  };
  const netlink = {
    monitor: () => () => {},
    nftablesTable: async () => 1,
    nftablesCommit: async () => {},
  } as unknown as Netlink;
  const logger = pino({ level: 'silent' });
  const enforcer = await startNetworkPolicy({
    client: withOverrides(client, { onInformer }),
    netlink,
    nodeName: 'here',
    logger,
  });
  t.teardown(() => enforcer.stop());
  await enforcer.synced;
  t.notOk(watched.has('pods'));
  const metadata = { name: 'deny', namespace: 'default' };
  await client.create(networkpolicies, { metadata, spec: { podSelector: {} } });
  await until(() => watched.has('pods'));
  await client.delete(networkpolicies, metadata);
  await until(() => !watched.has('pods'));
});

t.test('pods also wait while the kernel refuses the policies', (t) =>
  holdsPodsWhileBroken(t, 'kernel', /cannot enforce NetworkPolicies: not supported/),
);
