import t from 'tap';
import { parseSavedTable } from '../../daemon/netlink/iptables/saved-table.ts';
import { judgeOtherNetwork } from './network-checks.ts';

t.test('with another network, a host that is closed to pods is told the rule to add', async (t) => {
  const judge = (...lines: string[]) =>
    judgeOtherNetwork('iptables', parseSavedTable(['*filter', ...lines, 'COMMIT', ''].join('\n')), '10.244.0.0/16');
  const flannel = [':FORWARD DROP [0:0]', '-A FORWARD -s 10.244.0.0/16 -j ACCEPT'];
  const ufw = [':INPUT DROP [0:0]', ':ufw-user-input - [0:0]', ...flannel];
  t.match(judge(':INPUT ACCEPT [0:0]', ...flannel), { verdict: 'ok' });
  t.match(judge(':INPUT DROP [0:0]', ...flannel), { advice: /iptables -I INPUT -s 10.244.0.0\/16 -j ACCEPT$/ });
  t.match(judge(...ufw), { verdict: 'warning', advice: /ufw allow from 10.244.0.0\/16$/ });
  t.match(judge(...ufw, '-A ufw-user-input -s 10.244.0.0/16 -j ACCEPT'), { verdict: 'ok' });
});
