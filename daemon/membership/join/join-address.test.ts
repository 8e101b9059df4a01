import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import t from 'tap';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { dialJoinApi, parseJoinAddress } from './join-address.ts';

t.test('the ports that --join stands for', async (t) => {
  for (const text of ['lb', 'lb:6441', 'lb:6443', 'https://lb:6443'])
    t.strictSame(parseJoinAddress(text), { host: 'lb', port: 6441, apiPort: 6443 });
  t.strictSame(parseJoinAddress('https://lb'), { host: 'lb', port: 6441, apiPort: 443 });
  t.strictSame(parseJoinAddress('lb:7443'), { host: 'lb', port: 7443 });
});

t.test("the join port is used where the API's port takes no joins", async (t) => {
  const host = '127.0.0.1';
  const ca = await createCa('kubernetes', new Date());
  const portOf = async (server: Server): Promise<number> => {
    server.on('connection', (socket) => socket.on('error', () => {}).unref());
    await once(server.listen(0, host).unref(), 'listening');
    return (server.address() as AddressInfo).port;
  };
  const serving = async (name: string) =>
    portOf(
      createTlsServer(await issue(ca, { commonName: name, names: [name], usages: ['server'], days: 1 }, new Date())),
    );
  const [joins, oldApi, silent] = [
    await serving('balsa-control'),
    await serving('kubernetes'),
    await portOf(createServer()),
  ];
  for (const tls of [{ ca: ca.cert }, { rejectUnauthorized: false }])
    for (const ports of [
      { apiPort: joins, port: silent },
      { apiPort: oldApi, port: joins },
      { apiPort: silent, port: joins },
    ]) {
      const socket = await dialJoinApi({ host, ...ports }, tls, 60_000);
      t.equal(socket.remotePort, joins);
      socket.destroy();
    }
});
