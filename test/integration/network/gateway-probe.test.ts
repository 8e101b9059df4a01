import { execFileSync } from 'node:child_process';
import t from 'tap';
import { gatewayProbe } from '../../../daemon/node-loss/reachability/gateway-probe.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { Lab, nodeIp, run } from './lab/lab.ts';

if (inPrivateNetwork(t, import.meta.url))
  t.test('the gateway counts only if it answers on the link of the node', async (t) => {
    const lab = await Lab.create(0);
    t.teardown(() => lab.stop());
    const answers = (ownIp = nodeIp): Promise<boolean> => gatewayProbe(ownIp)(new AbortController().signal);

    function dropOutgoing(match: string): void {
      const chain = `chain out { type filter hook output priority 0; ${match} drop; }`;
      execFileSync('nft', ['-f', '-'], { input: `table ip cut\ndelete table ip cut\ntable ip cut {\n${chain}\n}\n` });
    }

    t.ok(await answers(), 'the gateway answers');

    run('ip', 'link', 'add', 'second', 'type', 'bridge');
    run('ip', 'address', 'add', '203.0.113.1/24', 'dev', 'second');
    t.notOk(await answers('203.0.113.1'), "it says nothing about another link that has the node's address");

    dropOutgoing('tcp dport 9');
    t.ok(await answers(), 'a gateway that drops the usual probe answers at its DNS port');

    dropOutgoing('');
    t.notOk(await answers(), 'a carrier and ARP are not enough');
  });
