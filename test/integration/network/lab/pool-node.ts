// The judge, network, proxy and announcer of one node, on an API in memory: `pool-node.ts <name> <directory> <address> <pool>`.
// The parent process sends the API's objects over IPC, and is sent the verdicts.
import { pino } from 'pino';
import { FakeClient } from '../../../../daemon/client/testing/fake-client.ts';
import { startAnnouncer } from '../../../../daemon/loadbalancer/announcer.ts';
import { startNetwork } from '../../../../daemon/network/network.ts';
import { gatewayProbe } from '../../../../daemon/node-loss/reachability/gateway-probe.ts';
import { ReachabilityJudge } from '../../../../daemon/node-loss/reachability/judge.ts';
import { startProxy } from '../../../../daemon/proxy/proxy.ts';
import { cniBinDir } from './cni.ts';
import type { Change } from './node-data-plane.ts';

const [, , nodeName = '', dataDir = '', address = '', pool = ''] = process.argv;
const [clusterPodCidr, healthPort] = ['10.244.0.0/16', 10256];
const client = new FakeClient();
const logger = pino({ name: nodeName, level: process.env['BALSA_LOG_LEVEL'] ?? 'error' }, pino.destination(2));
process.on('message', ({ resource, object }: Change) => client.seed(resource, object));
process.on('disconnect', () => process.exit(0));

const node = { client, nodeName, nodeIps: [address], clusterPodCidr, logger };
const reachability = new ReachabilityJudge({
  ...node,
  daemonPorts: [healthPort],
  clusterPodCidrs: [clusterPodCidr],
  probeGateway: gatewayProbe(address),
});
const watch = reachability.watch(() => process.send?.(Object.fromEntries(watch.unreachable())));
await startNetwork({ ...node, reachability, dataDir, cniConfDir: dataDir, cniBinDir });
const proxy = await startProxy({ ...node, reachability, backend: 'nftables', metricsServer: null });
await startAnnouncer({
  ...node,
  reachability,
  healthPort,
  pool: [pool],
  serveReport: (report) => proxy.servePoolReport(report),
});
