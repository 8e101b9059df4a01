// Evidence that this host's own link works, for when no other node answers.
import { isIP } from 'node:net';
import { sleepUnlessAborted, withTimeout } from '../../lib/bounded-wait.ts';
import { loadNetlink, type Netlink } from '../../netlink/netlink.ts';
import { mainTable, routeProtocol } from '../../netlink/route-changes.ts';
import { isAnswer, probePort, probeTcp } from '../../transport/tcp-probe.ts';

/** Resolves with whether the gateway has answered just now. */
export type GatewayProbe = (signal: AbortSignal) => Promise<boolean>;

/** A router that drops packets for its closed ports usually serves DNS. The repetition covers a lost packet. */
const ports = [probePort, 53, probePort, 53];
const attemptMs = 400;

/** Only a gateway on the link that has the node's address counts: another link may work while that one is cut. */
async function gatewayOf(nodeIp: string, netlink: Netlink): Promise<string | undefined> {
  const own = (await netlink.addresses()).find(({ address }) => address === nodeIp);
  if (own === undefined) return undefined;

  const routes = (await netlink.routes()).filter(
    ({ index, table, protocol, gateway = '' }) =>
      index === own.index && table === mainTable && protocol !== routeProtocol && isIP(gateway) === isIP(nodeIp),
  );
  const gateway = routes.sort((a, b) => a.prefixLength - b.prefixLength)[0]?.gateway;
  if (!gateway?.startsWith('fe80:')) return gateway;

  const link = (await netlink.links()).find(({ index }) => index === own.index);
  return link && `${gateway}%${link.name}`;
}

/**
 * The probe is a TCP handshake, like that of a node, so whatever blinds this host to the nodes also silences the
 * gateway. A carrier or an ARP reply would prove less: both outlast a firewall that drops every IP packet.
 */
export function gatewayProbe(nodeIp: string): GatewayProbe {
  return async (signal) => {
    const to = await gatewayOf(nodeIp, loadNetlink());
    if (to === undefined) return false;

    for (const port of ports) {
      const attempt = withTimeout(signal, attemptMs);
      if (isAnswer(await probeTcp({ to, port }, attempt))) return true;
      // Without a route, a handshake fails at once.
      await sleepUnlessAborted(attemptMs, attempt);
    }
    return false;
  };
}
