import t from 'tap';
import { sampleInCi } from '../../harness/short-form.ts';
import { createTestCluster, eventually, kubectls, requireRoot } from '../../harness/test-node.ts';
import { leaderOf, runChaos, startServers } from '../../rigs/chaos/chaos.ts';
import { faults } from '../../rigs/chaos/faults.ts';

/** The quick form of `npm run rig -- chaos`: each fault once, to whoever leads. How long things take is for the report alone. */
requireRoot();
t.setTimeout(1_200_000);
t.jobs = 1;

const cluster = createTestCluster(t, 3);
const [address = ''] = cluster.loadBalancerAddresses;
const clientHost = cluster.outside();
const triedFaults = sampleInCi(faults, 2);

await t.test('kubectl that knows one address goes on when the server that led is cut off', async (t) => {
  await startServers(cluster.nodes, address, cluster.apiAddress);
  // A server that joined has taken the address over.
  const kubectl = (...args: string[]): Promise<string> => {
    const program = kubectls[0]?.program ?? 'kubectl';
    return clientHost.exec([program, `--kubeconfig=${cluster.nodes[1]?.kubeconfig}`, '--request-timeout=2s', ...args]);
  };
  t.match(await kubectl('config', 'view', '--minify'), `server: https://${cluster.apiAddress}:6443`);
  const leader = leaderOf(cluster.nodes);
  // A create that times out may have been done.
  const create = (name: string) =>
    kubectl('create', 'configmap', name).catch(
      (error: Error) => error.message.includes('already exists') || Promise.reject(error),
    );
  await eventually('the address answers', () => create('before'));
  leader.namespace.connect(false);
  await eventually('another answers there', () => create('without'));
  leader.namespace.connect(true);
  const own = `--server=https://${leader.namespace.address}:6443`;
  await eventually('it is back', () => leader.kubectl(['get', 'configmap', 'without', own]));
});

await t.test(`the leader of three servers suffers: ${triedFaults.map(({ name }) => name).join(', ')}`, async (t) => {
  const reports = await runChaos({
    servers: cluster.nodes,
    clientHost,
    address,
    apiAddress: cluster.apiAddress,
    next: (round, leader) => {
      const fault = triedFaults[round - 1];
      return fault === undefined ? undefined : { fault, node: leader, seconds: 4 };
    },
    onReport: ({ lost, unseen, ...report }) =>
      t.comment(JSON.stringify({ ...report, lost: lost.length, unseen: unseen.length })),
  });
  t.equal(reports.length, triedFaults.length);
  for (const { fault, acknowledged, requests, requestsLost, lost, unseen } of reports) {
    t.same(lost, [], `${fault}: no acknowledged write is lost`);
    t.same(unseen, [], `${fault}: a watch that goes on misses none`);
    t.ok(acknowledged > 0, `${fault}: writes were acknowledged`);
    t.ok(requests > requestsLost, `${fault}: requests were answered`);
  }
});
