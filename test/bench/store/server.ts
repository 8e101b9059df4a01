// One member of the embedded store by itself, for benches and tests of crashes:
// `data-directory client-port [peer-port port,port,... | peer-port {what MemberAdd answered}]`.
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';

const [dataDir, clientPort, peerPort, cluster = peerPort] = process.argv.slice(2);
const url = (port: string) => `http://127.0.0.1:${port}`;

function membership() {
  if (peerPort === undefined || cluster === undefined) return {};
  const own = { peerListen: { host: '127.0.0.1', port: Number(peerPort) }, peerUrls: [url(peerPort)] };
  if (cluster.startsWith('{')) {
    const join = JSON.parse(cluster);
    return { ...own, join: { ...join, clusterId: BigInt(join.clusterId) } };
  }
  return { ...own, initialMembers: cluster.split(',').map((port) => ({ name: `m${port}`, peerUrls: [url(port)] })) };
}

const running = await startEmbeddedStore({
  dataDir: dataDir!,
  nodeName: peerPort === undefined ? 'one' : `m${peerPort}`,
  clusterToken: 'bench',
  clientListen: { host: '127.0.0.1', port: Number(clientPort) },
  ...membership(),
  autoCompaction: 0,
  quotaBytes: 8 * 2 ** 30,
  logger: createLogger('bench', 'error'),
});
process.on('SIGTERM', async () => {
  await running.stop();
  process.exit(0);
});
