import { existsSync } from 'node:fs';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { runProgram } from '../../daemon/lib/run-program.ts';
import { loadNetlink } from '../../daemon/netlink/netlink.ts';
import { tunnels } from '../../daemon/netlink/pod-tunnels.ts';
import { guardTableName, hasGuardTable } from '../../daemon/network/wireguard/guard-table.ts';
import { keyFileOf } from '../../daemon/network/wireguard/key.ts';
import { findLink, hasSession, linkName, readDevice, wg } from '../../daemon/network/wireguard/wg.ts';
import { failure, type Judgement, ok, warning } from './finding.ts';

export const encryptsHere = (dataDir: string): boolean => existsSync(keyFileOf(dataDir));

/** Returns the WireGuard features that this host lacks. The test link is created in a temporary network namespace. */
async function missingSupport(): Promise<string[]> {
  const probe = ['--net', 'ip', 'link', 'add', 'doctor0', 'type', 'wireguard'];
  const problems = await Promise.all([
    runProgram('unshare', probe, { timeoutMs: 10_000 }).then(
      () => [],
      () => ['no WireGuard link can be made: run modprobe wireguard, or boot a kernel that has it'],
    ),
    wg('--version').then(() => [], errorMessage),
  ]);
  return problems.flat();
}

/** Whether this node encrypts pod traffic, or could. `isRunning`: balsad runs here. */
export async function checkWireguard(dataDir: string, isRunning: boolean): Promise<Judgement[]> {
  const netlink = loadNetlink();
  const isOn = encryptsHere(dataDir);
  if (!isOn && process.getuid?.() !== 0) return [];
  if (!isOn || (await findLink(netlink)) === undefined) {
    const missing = (await missingSupport()).join('; ');
    if (!isOn) {
      const found = `pod traffic is not encrypted; ${missing ? `to use WireGuard, note that ${missing}` : 'this host can use WireGuard'}`;
      return [ok(found)];
    }
    if (missing === '' && !isRunning) return [ok('balsad will set up WireGuard')];
    const found = `the cluster encrypts pod traffic, but the link ${linkName} is missing`;
    return [failure(found, missing || 'see journalctl -u balsad')];
  }
  if (!(await hasGuardTable(netlink))) {
    const found = `the table ${guardTableName}, which drops plain text, is missing`;
    return [failure(found, 'a running balsad restores it within 5 s')];
  }
  const { peers: all } = await readDevice();
  // The addresses of the others are routed through a relay.
  const peers = all.filter(({ allowedIps }) => allowedIps.length > 0);
  const relayed = all.length > peers.length ? `, and reaches ${all.length - peers.length} more through a relay` : '';
  const silent = peers.filter((peer) => !hasSession(peer)).map(({ endpoint }) => endpoint);
  if (silent.length === 0) return [ok(`WireGuard has a session with each peer (${peers.length})${relayed}`)];
  const found = `no WireGuard handshake with ${silent.length} of ${peers.length} peers: ${silent.slice(0, 5).join(', ')}`;
  const advice = `if they are up, open UDP port ${tunnels.wireguard.port} between the nodes`;
  return [warning(found, advice)];
}
