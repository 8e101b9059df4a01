import type { Test } from 'tap';
import { pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import { createLogger } from '../../../../daemon/lib/logger.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import type { Netlink } from '../../../../daemon/netlink/netlink.ts';
import { NetworkTable, removeNetworkTable } from '../../../../daemon/network/network-table.ts';
import { policyRules } from '../../../../daemon/network/policy/policy-rules.ts';
import { PolicyTable } from '../../../../daemon/network/policy/policy-table.ts';
import type { RuleBackend, ServiceRules } from '../../../../daemon/proxy/service-rules.ts';
import { forgetStaleConnections } from '../../../../daemon/proxy/stale-connections.ts';
import { UnansweredConnections } from '../../../../daemon/proxy/unanswered-connections.ts';
import { rulesOf, type ServiceFixture } from './fixtures.ts';
import { Agent, enoughToMeetAll, Lab, nodeIp, outsideIp, podCidr, run, sh } from './lab.ts';

const none: ServiceRules = { ports: new Map() };

const web: ServiceFixture = { name: 'web', spec: { clusterIP: '10.96.1.1' }, pods: [0, 1, 2] };
const webWith = (spec: object, more: Partial<ServiceFixture> = {}) => ({
  ...web,
  spec: { ...web.spec, ...spec },
  ...more,
});
const nodePort = { type: 'NodePort', ports: [{ port: 80, nodePort: 30080 }] };
const loadBalancerIps = ['198.51.100.8'];
const all = ['pod0', 'pod1', 'pod2'];

/** Asks `web` without a pause. Returns a function that ends that, and yields the replies that were not its pods'. */
function keepAsking(client: Agent): () => Promise<string[]> {
  let isAsking = true;
  const failures: string[] = [];
  const asked = (async () => {
    while (isAsking) {
      const replies = await client.whoAnswers('10.96.1.1', 80, 4);
      failures.push(...replies.filter((name) => !all.includes(name)));
    }
    return failures;
  })();
  return () => {
    isAsking = false;
    return asked;
  };
}

interface Contract {
  readonly lab: Lab;
  readonly apply: (...fixtures: ServiceFixture[]) => ReturnType<RuleBackend['sync']>;
  readonly seesLocalhost: boolean;
  readonly mode: RuleBackend['name'];
}

/**
 * What every `RuleBackend` must make the kernel do, shown with real packets: each backend is put through the same tests.
 * `lab` has been through `prepareLab`.
 */
export async function proxyContract(
  t: Test,
  lab: Lab,
  netlink: Netlink,
  create: () => Promise<RuleBackend> | RuleBackend,
  { isIpvs = false }: { isIpvs?: boolean } = {},
): Promise<void> {
  let backend = await create();
  let written = none;
  const apply = async (...fixtures: ServiceFixture[]) => {
    const desired = rulesOf(...fixtures);
    const applied = await backend.sync(desired);
    await forgetStaleConnections(netlink, written, desired, [nodeIp]);
    written = desired;
    return applied;
  };
  const [, pod1] = lab.pods;

  const contract = { lab, apply, seesLocalhost: !isIpvs, mode: backend.name };
  await addressContract(t, contract);
  await endpointChoiceContract(t, contract);
  await changeContract(t, contract);
  await hostContract(t, contract, netlink);

  // IPVS has a table of connections of its own.
  if (!isIpvs)
    await t.test('a connection that waits for an ended pod gets the next endpoint', async (t) => {
      await apply({ ...web, pods: [99] });
      const reply = pod1!.request('10.96.1.1', 80, { timeout: 20_000 });
      const isSent = async () =>
        (await netlink.conntrackList('ip', 6)).some((one) => one.reply.source === Lab.podIp(99));
      await eventually('the SYN is sent', isSent);
      await apply({ ...web, pods: [0] });
      const unanswered = new UnansweredConnections(netlink, [nodeIp], createLogger('proxy'));
      t.teardown(() => unanswered.stop());
      unanswered.requestSweep(written);
      t.has(await reply, { name: 'pod0' });
    });

  await t.test('no connection is lost while other Services come and go', async (t) => {
    await apply(web);
    const stopAsking = keepAsking(pod1!);
    for (let round = 0; round < 30; round++) {
      const others = Array.from({ length: round % 7 }, (_, index): ServiceFixture => {
        return { name: `other${index}`, spec: { clusterIP: `10.96.2.${index + 1}` }, pods: [(round + index) % 3] };
      });
      await apply({ ...web, pods: round % 2 === 0 ? [0, 1, 2] : [0, 2] }, ...others);
    }
    t.same(await stopAsking(), []);
  });

  await t.test(
    'a restarted proxy takes over without losing a connection, and removes what is no longer wanted',
    async (t) => {
      await apply(web, { name: 'old', spec: { clusterIP: '10.96.1.9' }, pods: [0] });
      const stopAsking = keepAsking(pod1!);
      for (let round = 0; round < 3; round++) {
        backend = await create();
        t.ok((await apply(web)).full);
      }
      t.same(await stopAsking(), []);
      t.ok((await lab.node.request('10.96.1.9', 80, { timeout: 300 })).error);
    },
  );

  await t.test('writing the same again changes nothing; a vanished table is noticed', async (t) => {
    await apply(web);
    t.match(await backend.sync(written), { added: 0, removed: 0, full: false });
    t.ok(await backend.intact());
  });

  await t.test('cleanup leaves nothing behind', async (t) => {
    await apply(web);
    await backend.cleanup();
    t.ok((await lab.node.request('10.96.1.1', 80, { timeout: 300 })).error);
    t.notOk(await backend.intact());
  });
}

async function addressContract(t: Test, { lab, apply, seesLocalhost }: Contract): Promise<void> {
  const [pod0, pod1] = lab.pods;
  await t.test('a cluster IP reaches every endpoint, from the node, from a pod and from outside', async (t) => {
    await apply(web);
    t.same(await lab.node.whoAnswers('10.96.1.1', 80), all);
    t.same(await pod1!.whoAnswers('10.96.1.1', 80), all);
    t.same(await lab.outside.whoAnswers('10.96.1.1', 80), all);
    const fromPod = await pod1!.request('10.96.1.1', 80);
    t.ok(fromPod.name === 'pod1' || fromPod.client === Lab.podIp(1), 'pods keep their address');
    const fromOutside = await lab.outside.request('10.96.1.1', 80);
    t.not(fromOutside.client, outsideIp, 'others do not: the reply must come back through this node');
  });

  await t.test('a pod reaches itself through its Service', async (t) => {
    await apply({ ...web, pods: [0] });
    t.same(await pod0!.whoAnswers('10.96.1.1', 80, 4), ['pod0']);
  });

  await t.test('a node port answers on all addresses of the node, localhost included', async (t) => {
    await apply(webWith(nodePort));
    t.same(await lab.outside.whoAnswers(nodeIp, 30080), all);
    t.same(await lab.node.whoAnswers(nodeIp, 30080), all);
    if (seesLocalhost) t.same(await lab.node.whoAnswers('127.0.0.1', 30080), all);
    t.same(await pod1!.whoAnswers(nodeIp, 30080), all);
    t.not((await lab.outside.request(nodeIp, 30080)).client, outsideIp);
  });

  await t.test("a neighbour does not reach the node's loopback addresses", async (t) => {
    const address = '127.0.0.99';
    const inOutside = (command: string) => run('ip', 'netns', 'exec', 'bn-outside', 'sh', '-c', command);
    inOutside('echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet');
    inOutside(`ip route replace ${address} via ${nodeIp} src ${outsideIp} table local`);
    const agent = await Agent.startFor(t, 'local');
    await agent.listen(9099, 'TCP', address);
    await apply(web);
    t.has(await lab.node.request(address, 9099), { name: 'local' });
    t.same(await lab.outside.request(address, 9099, { timeout: 300 }), { error: 'timeout' });
  });

  await t.test('changes of endpoints take effect with the next connection', async (t) => {
    await apply({ ...web, pods: [0, 1] });
    t.same(await lab.node.whoAnswers('10.96.1.1', 80), ['pod0', 'pod1']);
    await apply({ ...web, pods: [2] });
    t.same(await lab.node.whoAnswers('10.96.1.1', 80, 6), ['pod2']);
    await apply(web, { name: 'other', spec: { clusterIP: '10.96.1.2' }, pods: [1] });
    t.same(await lab.node.whoAnswers('10.96.1.1', 80), all);
    t.same(await lab.node.whoAnswers('10.96.1.2', 80, 6), ['pod1']);
  });

  await t.test('without endpoints connections are refused at once', async (t) => {
    await apply(webWith({ ...nodePort, externalIPs: ['198.51.100.7'] }, { pods: [] }));
    for (const agent of [lab.node, pod0!, lab.outside]) {
      t.same(await agent.request('10.96.1.1', 80), { error: 'ECONNREFUSED' }, `cluster IP from ${agent.name}`);
      t.same(await agent.request(nodeIp, 30080), { error: 'ECONNREFUSED' }, `node port from ${agent.name}`);
      t.same(await agent.request('198.51.100.7', 80), { error: 'ECONNREFUSED' }, `external IP from ${agent.name}`);
    }
  });

  await t.test('external and load balancer IPs are answered', async (t) => {
    await apply(webWith({ type: 'LoadBalancer', externalIPs: ['198.51.100.7'] }, { loadBalancerIps }));
    for (const ip of ['198.51.100.7', '198.51.100.8']) {
      t.same(await lab.outside.whoAnswers(ip, 80), all);
      t.same(await lab.node.whoAnswers(ip, 80), all);
      t.same(await pod0!.whoAnswers(ip, 80), all);
    }
  });

  await t.test('loadBalancerSourceRanges keep others out', async (t) => {
    await apply(
      webWith(
        { type: 'LoadBalancer', loadBalancerSourceRanges: ['192.0.2.100/31', '192.0.2.100/32'] },
        { loadBalancerIps },
      ),
    );
    t.same(await lab.outside.whoAnswers('198.51.100.8', 80), all);
    await apply(
      webWith(
        { type: 'LoadBalancer', loadBalancerSourceRanges: ['192.0.2.101/32', '203.0.113.0/24'] },
        { loadBalancerIps },
      ),
    );
    t.same(await lab.outside.request('198.51.100.8', 80, { timeout: 300 }), { error: 'timeout' });
    t.ok((await lab.outside.request('198.51.100.8', 80, { localAddress: '192.0.2.101' })).name);
    t.ok((await lab.outside.request('10.96.1.1', 80)).name, 'only the load balancer is restricted');
  });

  await t.test(
    'loadBalancerSourceRanges hold at the node port too, but not for the node or a trusted network',
    async (t) => {
      const ports = [{ port: 80, nodePort: 30080 }];
      const spec = { ...web.spec, type: 'LoadBalancer', ports, loadBalancerSourceRanges: ['192.0.2.101/32'] };
      const outcomes = async () => {
        const replies = [
          await lab.outside.request(nodeIp, 30080, { localAddress: '192.0.2.101' }),
          await lab.node.request(nodeIp, 30080),
          await lab.outside.request(nodeIp, 30080, { timeout: 300 }),
        ];
        return replies.map(({ name, error }) => name ?? error);
      };

      for (const externalTrafficPolicy of ['Cluster', 'Local']) {
        await apply({ ...web, pods: [0], spec: { ...spec, externalTrafficPolicy } });
        t.same(await outcomes(), ['pod0', 'pod0', 'timeout'], externalTrafficPolicy);
      }

      await apply({ ...web, pods: [], spec });
      t.same(await outcomes(), ['ECONNREFUSED', 'ECONNREFUSED', 'timeout'], 'without endpoints');

      await apply({ ...web, pods: [0], spec, trustedCidrs: [outsideIp] });
      t.has(await lab.outside.request(nodeIp, 30080), { name: 'pod0' });
    },
  );
}

async function endpointChoiceContract(t: Test, { lab, apply }: Contract): Promise<void> {
  const [pod0] = lab.pods;
  await t.test('clients keep their endpoint under ClientIP affinity, for as long as it is there', async (t) => {
    const sessionAffinityConfig = { clientIP: { timeoutSeconds: 60 } };
    const sticky = webWith({ ...nodePort, sessionAffinity: 'ClientIP', sessionAffinityConfig });
    await apply(sticky);
    for (const agent of [lab.node, pod0!, lab.outside]) {
      await agent.request('10.96.1.1', 80);
      t.equal((await agent.whoAnswers('10.96.1.1', 80, 12)).length, 1, `${agent.name} by cluster IP`);
      await agent.request(nodeIp, 30080);
      t.equal((await agent.whoAnswers(nodeIp, 30080, 12)).length, 1, `${agent.name} by node port`);
    }
    const [chosen] = await pod0!.whoAnswers('10.96.1.1', 80, 2);
    const rest = [0, 1, 2].filter((index) => `pod${index}` !== chosen);
    await apply({ ...sticky, pods: rest });
    const [moved, ...more] = await pod0!.whoAnswers('10.96.1.1', 80, 12);
    t.ok(rest.includes(Number(moved?.slice(3))), 'moves to an endpoint that is there');
    t.same(more, [], 'and stays with that one');
    await apply(sticky);
    t.same(await pod0!.whoAnswers('10.96.1.1', 80, 12), [moved], 'a new endpoint takes nobody away');
  });

  await t.test('externalTrafficPolicy Local uses endpoints of this node and keeps the client address', async (t) => {
    const spec = { ...nodePort, type: 'LoadBalancer', externalTrafficPolicy: 'Local' };
    const local = webWith(spec, { remote: [1, 2], loadBalancerIps });
    const frontends = Object.entries({ [nodeIp]: 30080, '198.51.100.8': 80 });
    await apply(local);
    for (const [ip, port] of frontends) {
      t.same(await lab.outside.whoAnswers(ip, port, 8), ['pod0']);
      t.equal((await lab.outside.request(ip, port)).client, outsideIp);
      t.same(await pod0!.whoAnswers(ip, port), all, 'pods use all endpoints');
      t.same(await lab.node.whoAnswers(ip, port), all, 'so does the node');
    }
    await apply({ ...local, pods: [1, 2] });
    for (const [ip, port] of frontends) {
      t.same(await lab.outside.request(ip, port, { timeout: 300 }), { error: 'timeout' }, 'no local endpoint: dropped');
      t.same(await pod0!.whoAnswers(ip, port), ['pod1', 'pod2']);
    }
  });

  await t.test('internalTrafficPolicy Local uses endpoints of this node only', async (t) => {
    const local: ServiceFixture = { ...web, remote: [0, 2], spec: { ...web.spec, internalTrafficPolicy: 'Local' } };
    await apply(local);
    t.same(await lab.node.whoAnswers('10.96.1.1', 80, 8), ['pod1']);
    t.same(await pod0!.whoAnswers('10.96.1.1', 80, 8), ['pod1']);
    await apply({ ...local, remote: [0, 1, 2] });
    t.same(await pod0!.request('10.96.1.1', 80, { timeout: 300 }), { error: 'timeout' });
  });

  await t.test('UDP: spread over endpoints, and a client does not stay with one that is gone', async (t) => {
    const ports = [{ name: 'dns', port: 53, protocol: 'UDP', nodePort: 30053 }];
    const dns = webWith({ clusterIP: '10.96.1.3', ports, type: 'NodePort' }, { name: 'dns' });
    await apply(dns);
    const udp = { protocol: 'UDP' } as const;
    t.same(await lab.node.whoAnswers('10.96.1.3', 53, enoughToMeetAll, udp), all);
    t.same(await lab.outside.whoAnswers(nodeIp, 30053, enoughToMeetAll, udp), all);
    const sticky = { ...udp, localPort: 40_000 };
    const first = await pod0!.request('10.96.1.3', 53, sticky);
    t.equal((await pod0!.request('10.96.1.3', 53, sticky)).name, first.name, 'one socket, one connection');
    const rest = [0, 1, 2].filter((index) => `pod${index}` !== first.name);
    await apply({ ...dns, pods: rest });
    t.not((await pod0!.request('10.96.1.3', 53, sticky)).name, first.name);
    await apply({ ...dns, pods: [] });
    t.ok((await pod0!.request('10.96.1.3', 53, { ...sticky, timeout: 300 })).error);
    await apply(dns);
    t.ok((await pod0!.request('10.96.1.3', 53, sticky)).name, 'answered once there are endpoints again');
  });
}

async function changeContract(t: Test, { lab, apply }: Contract): Promise<void> {
  await t.test('open connections outlive the last endpoint, and the last local one', async (t) => {
    const ports = [{ port: 80, targetPort: 8081, nodePort: 30080 }];
    const spec = { ...web.spec, ports, externalIPs: ['198.51.100.7'], internalTrafficPolicy: 'Local' };
    const frontends = Object.entries({ '10.96.1.1': 80, '198.51.100.7': 80, [nodeIp]: 30080 });
    for (const left of [[], [1]]) {
      await apply({ ...web, spec, pods: [0] });
      for (const [host, port] of frontends) await lab.outside.request(host, port, { keepAs: host });
      for (let round = 0; round < 2; round++) await apply({ ...web, spec, pods: left, remote: left });
      for (const [host] of frontends) t.has(await lab.outside.askAgain(host), { name: 'pod0' }, host);
    }
  });

  await t.test('affinity keeps no client with an endpoint that a new traffic policy rules out', async (t) => {
    const spec = { ...web.spec, ports: [{ port: 80, nodePort: 30080 }], sessionAffinity: 'ClientIP' };
    const ask = async () => [
      (await lab.outside.request('10.96.1.1', 80)).name,
      (await lab.outside.request(nodeIp, 30080)).name,
    ];
    await apply({ ...web, spec, pods: [1], remote: [1] });
    t.same(await ask(), ['pod1', 'pod1']);
    const local = { ...spec, internalTrafficPolicy: 'Local', externalTrafficPolicy: 'Local' };
    await apply({ ...web, spec: local, pods: [0, 1], remote: [1] });
    t.same(await ask(), ['pod0', 'pod0']);
  });

  await t.test(
    'UDP flows follow a new external address, and leave an endpoint at any address of the node',
    async (t) => {
      const spec = { clusterIP: '10.96.1.4', ports: [{ port: 54, protocol: 'UDP', nodePort: 30054 }] };
      const client = lab.pods[2]!;
      const [early, steady] = [9001, 9002].map((localPort) => ({ protocol: 'UDP', localPort }) as const);
      await apply({ ...web, spec, pods: [0] });
      t.ok((await client.request('198.51.100.9', 54, { ...early, timeout: 100 })).error);
      t.has(await client.request('10.244.0.1', 30054, steady), { name: 'pod0' });
      await apply({ ...web, spec, pods: [1], loadBalancerIps: ['198.51.100.9'] });
      t.has(await client.request('198.51.100.9', 54, early), { name: 'pod1' });
      // IPVS may drop the packet that finds its endpoint gone.
      await client.request('10.244.0.1', 30054, { ...steady, timeout: 100 });
      t.has(await client.request('10.244.0.1', 30054, steady), { name: 'pod1' });
    },
  );
}

async function hostContract(t: Test, { lab, apply, mode }: Contract, netlink: Netlink): Promise<void> {
  await t.test('NetworkPolicies hold for connections through a Service', async (t) => {
    const pods = [0, 1, 2].map((index) =>
      pod(`pod${index}`, { nodeName: 'node0' }, { labels: { index: `${index}` } }, { podIP: Lab.podIp(index) }),
    );
    const only = (index: number) => ({ podSelector: { matchLabels: { index: `${index}` } } });
    const table = new PolicyTable(netlink, 'ip');
    t.teardown(() => table.cleanup());
    await apply({ ...web, pods: [0] });
    for (const spec of [
      { ...only(0), ingress: [{ from: [only(1)], ports: [{ port: 8080 }] }] },
      { ...only(2), policyTypes: ['Egress'] },
    ]) {
      const policies = [{ metadata: { name: 'policy', namespace: 'default' }, spec }];
      await table.sync(policyRules({ nodeName: 'node0', pods, policies, namespaces: [] }));
      for (const agent of [lab.node, ...lab.pods.slice(0, 2)])
        t.has(await agent.request('10.96.1.1', 80), { name: 'pod0' }, agent.name);
      t.same(await lab.pods[2]!.request('10.96.1.1', 80, { timeout: 500 }), { error: 'timeout' });
    }
  });

  await t.test("masqueraded clients get the pod network's source for them, and the host does not", async (t) => {
    t.teardown(() => removeNetworkTable(netlink));
    const clients = { from: ['10.244.9.1'], to: [Lab.podIp(0)], serviceCidrs: ['10.96.0.0/12'], isEncrypted: false };
    const masquerading = { podCidrs: [podCidr], keepSourceTo: [nodeIp], hasTunnel: false, clients };
    await new NetworkTable(netlink, [podCidr]).sync({ masquerading });
    const spec = { type: 'NodePort', clusterIP: '10.96.1.1', ports: [{ port: 80, nodePort: 30080 }] };
    await apply({ name: 'web', spec, pods: [0], remote: [0] });
    for (const agent of [lab.outside, lab.pods[1]!, lab.node])
      t.equal((await agent.request(nodeIp, 30080)).client, '10.244.9.1', agent.name);
    t.equal((await lab.outside.request('10.96.1.1', 80)).client, '10.244.9.1');
    t.equal((await lab.node.request('10.96.1.1', 80)).client, '10.244.0.1');
    t.equal((await lab.pods[1]!.request('10.96.1.1', 80)).client, Lab.podIp(1));
  });

  await t.test('a host port does not capture cluster IPs', async (t) => {
    const rule = `fib daddr type local tcp dport 80 dnat to ${Lab.podIp(2)}:8080`;
    run('nft', `table ip host-port { chain in { type nat hook prerouting priority -100; ${rule}; }; }`);
    t.teardown(() => void run('nft', 'delete table ip host-port'));
    await apply({ ...web, pods: [0] });
    t.has(await lab.pods[1]!.request(nodeIp, 80), { name: 'pod2' });
    t.has(await lab.pods[1]!.request('10.96.1.1', 80), { name: 'pod0' });
  });

  await t.test("a host port does not take a node port's traffic", async (t) => {
    const spec = { ...web.spec, ...nodePort };
    await apply({ ...web, spec, pods: [0] });

    // portmap appends its rule to the table of iptables. Without that table, a chain of the same priority stands for it.
    const target = `${Lab.podIp(2)}:8080`;
    const program = ['iptables-nft', 'iptables-legacy'].find(
      (name) => mode === 'iptables' && run(`${name}-save`).includes('KUBE-NODEPORTS'),
    );
    if (program === undefined) {
      const rule = `tcp dport 30080 dnat to ${target}`;
      run('nft', `table ip host-port { chain in { type nat hook prerouting priority -100; ${rule}; }; }`);
      t.teardown(() => void sh('nft delete table ip host-port'));
    } else {
      const rule = `PREROUTING -p tcp --dport 30080 -j DNAT --to-destination ${target}`;
      sh(`${program} -t nat -A ${rule}`);
      t.teardown(() => void sh(`${program} -t nat -D ${rule}`));
    }
    t.has(await lab.outside.request(nodeIp, 30080), { name: 'pod0' });

    await apply({ ...web, spec, pods: [] });
    t.same(await lab.outside.request(nodeIp, 30080), { error: 'ECONNREFUSED' }, 'nor while it has no endpoints');

    await apply(web);
    t.has(await lab.outside.request(nodeIp, 30080), { name: 'pod2' }, 'the host port works without the node port');
  });
}
