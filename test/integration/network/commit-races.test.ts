// An nftables transaction can commit while a packet is between two lookups. These tests commit under a stream of first packets.
import { pino } from 'pino';
import t from 'tap';
import { loadNetlink } from '../../../daemon/netlink/netlink.ts';
import type { PolicyRules } from '../../../daemon/network/policy/policy-rules.ts';
import { PolicyTable } from '../../../daemon/network/policy/policy-table.ts';
import { NftablesBackend } from '../../../daemon/proxy/nftables/nftables-backend.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { rulesOf } from './lab/fixtures.ts';
import { type Agent, Lab, nodeIp, outsideIp, podCidr, run } from './lab/lab.ts';

const commits = Number(process.env['BALSA_RACE_COMMITS'] ?? 200);
/**
 * A packet whose CPU stalls for a whole replacement, as a virtual one can, meets only the deleted table.
 * Without a second pass, about one replacement in twelve catches a packet.
 */
const maxStalled = commits / 50;
const port = 8080;
const clusterIp = '10.96.1.1';

/**
 * Counts the packets that `from` sends during the commits, and those of them that leave the node and match `leavesAs`.
 * All are dropped before conntrack confirms them, so each is the first of a connection.
 */
async function countDuring(from: Agent, to: string, leavesAs: string, commit: (round: number) => Promise<unknown>) {
  await commit(0);
  run(
    'nft',
    `table ip probe {
      counter sent {}
      counter passed {}
      chain in { type filter hook prerouting priority raw; udp dport ${port} counter name sent; }
      chain own { type filter hook output priority raw; udp dport ${port} counter name sent; }
      chain out {
        type filter hook postrouting priority 200
        udp dport ${port} ${leavesAs} counter name passed
        udp dport ${port} drop
      }
    }`,
  );
  await from.sendDuring(to, port, async () => {
    for (let round = 1; round <= commits; round++) await commit(round);
  });
  const read = (name: string) => Number(/packets (\d+)/.exec(run('nft', `list counter ip probe ${name}`))![1]);
  const [sent, passed] = [read('sent'), read('passed')];
  run('nft', 'delete table ip probe');
  if (sent === 0) throw new Error(`${from.name} sent nothing`);
  return { passed, lost: sent - passed };
}

/** Isolates pod 0 by the policy `name`, which lets no pod in. */
function isolatedBy(name: string): PolicyRules {
  const rule = { key: name, peers: { ips: [outsideIp], blocks: [] }, ports: undefined };
  return {
    ingress: { pods: new Map([[Lab.podIp(0), name]]), groups: new Map([[name, [rule]]]) },
    egress: { pods: new Map(), groups: new Map() },
    isolated: [Lab.podIp(0)],
  };
}

if (inPrivateNetwork(t, import.meta.url)) {
  const netlink = loadNetlink();
  const lab = await Lab.create(3);
  t.teardown(() => lab.stop());
  const pod = lab.pods[1]!;
  const options = { netlink, logger: pino({ level: 'silent' }), clusterPodCidrs: [podCidr], nodeIps: [nodeIp] };
  const service = (pods: number[]) =>
    rulesOf({ name: 'web', spec: { clusterIP: clusterIp, ports: [{ port, protocol: 'UDP' }] }, pods });

  for (const client of [pod, lab.node]) {
    await t.test(`a Service translates the connections of ${client.name}`, async (t) => {
      const backend = new NftablesBackend(options);
      t.teardown(() => backend.cleanup());
      // The node's own packets are masqueraded to its address in the pod network.
      const translated = `ip saddr ${podCidr} ip daddr ${podCidr}`;
      const scale = (round: number) => backend.sync(service(round % 2 === 0 ? [0, 2] : [2]));
      t.equal((await countDuring(client, clusterIp, translated, scale)).lost, 0, 'while its endpoints change');
      const restart = () => new NftablesBackend(options).sync(service([0]));
      const { lost } = await countDuring(client, clusterIp, translated, restart);
      t.ok(lost <= maxStalled, 'while the table is replaced', { lost });
    });
  }

  await t.test('a pod stays isolated', async (t) => {
    const table = new PolicyTable(netlink, 'ip');
    t.teardown(() => table.cleanup());
    const change = (round: number) => table.sync(isolatedBy(`policy${round}`));
    t.equal((await countDuring(pod, Lab.podIp(0), '', change)).passed, 0, 'while its policies change');
    const restart = () => new PolicyTable(netlink, 'ip').sync(isolatedBy('policy'));
    const { passed } = await countDuring(pod, Lab.podIp(0), '', restart);
    t.ok(passed <= maxStalled, 'while the table is replaced', { passed });
  });
}
