import t from 'tap';
import { ControlService, StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import { createLogger } from '../lib/logger.ts';
import { startGrpcServer } from '../transport/grpc/server.ts';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { refuseOldServers } from './old-servers.ts';

t.test('an upgraded server starts unless a server that is too old answers', async (t) => {
  const ca = await createCa('kubernetes', new Date());
  const leaf = { commonName: 'x', names: ['balsa-control'], usages: ['server', 'client'], days: 1 };
  const tls = { ...(await issue(ca, leaf, new Date())), ca: ca.cert };
  let version = '0.5.0';
  const { path, responseSerialize } = ControlService.status;
  const methods = new Map([[path, { unary: () => responseSerialize(StatusResponse.create({ version })) }]]);
  const logger = createLogger('test', 'silent');
  const other = await startGrpcServer({ host: '127.0.0.1', port: 0, tls, methods, maxMessageBytes: 1024, logger });
  const { port } = other.address;
  const server = `https://127.0.0.1:${port}`;
  const dataDir = t.testdir({
    'format.json': '{"format":1,"writtenBy":"0.5.0"}',
    'admin.kubeconfig': writeKubeconfig('balsa', 'kubernetes-admin', { server, servers: [server], ...tls }),
  });
  const start = () => refuseOldServers({ dataDir, nodeIp: '192.0.2.1', apiPort: port, controlPort: port });

  await t.rejects(start(), /127\.0\.0\.1 .* 0\.5\.0 is too old .* to 0\.6 first\. .* install 0\.5\.0 again/);
  version = '0.6.0';
  await t.resolves(start());
  version = '0.5.0';
  await other.stop();
  await t.resolves(start(), 'a stopped cluster');
});
