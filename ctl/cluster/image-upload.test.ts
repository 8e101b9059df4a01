import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { newCa, servingCertificate } from '../../daemon/api/testing/certificates.ts';
import { writeKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { listenOnLoopback } from '../../daemon/lib/testing/listen.ts';
import { exitCodeOf, exitCodes } from '../command-line/exit-codes.ts';
import { chooseUploadRoute } from './image-upload.ts';

const ca = newCa('cluster');
const certificate = servingCertificate(ca, 'IP:127.0.0.1');
const controlApi = {
  import() {
    throw new Error('went to the control API');
  },
} as never;

async function apiServer(t: Test, onUpload: RequestListener, discoveryCode = 200) {
  const server = createServer(certificate, (request, response) =>
    request.url === '/api' ? response.writeHead(discoveryCode).end() : onUpload(request, response),
  );
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  const url = `https://127.0.0.1:${port}`;
  const config = writeKubeconfig('c', 'u', { server: url, ca: ca.cert, ...certificate });
  return { server, kubeconfig: join(t.testdir({ config }), 'config') };
}

t.test('an archive goes to the API server, unless --server is given or the port is closed', async (t) => {
  const { server, kubeconfig } = await apiServer(t, async (request, response) => {
    response.end(`${JSON.stringify({ images: [{ name: request.url, id: await text(request) }] })}\n`);
  });
  const upload = (await chooseUploadRoute({ kubeconfig }, controlApi))('n', 'a:1');
  upload.write(Buffer.from('archive'), upload.end);
  t.has(await upload.answer, { images: [{ name: '/api/v1/nodes/n/proxy/images?name=a%3A1', id: 'archive' }] });
  const named = await chooseUploadRoute({ kubeconfig, server: '127.0.0.1' }, controlApi);
  await t.rejects(named('n', '').answer, /control API/);
  server.close();
  const closed = await chooseUploadRoute({ kubeconfig }, controlApi);
  await t.rejects(closed('n', '').answer, /control API/);
});

t.test('an API server that does not see the certificate is passed over', async (t) => {
  const { kubeconfig } = await apiServer(t, () => {}, 401);
  const start = await chooseUploadRoute({ kubeconfig }, controlApi);
  await t.rejects(start('n', '').answer, /control API/);
});

const failures: [message: string, exitCode: number, RequestListener][] = [
  ['not allowed', exitCodes.forbidden, (_, response) => response.writeHead(403).end('not allowed')],
  ['damaged', exitCodes.refused, (_, response) => response.write('{"code":400,"error":"damaged"}\n')],
  ['does not answer', exitCodes.unavailable, ({ socket }) => socket.destroy()],
  ['was lost', exitCodes.unavailable, ({ socket }, response) => response.write(' ', () => socket.end())],
];
for (const [message, exitCode, onUpload] of failures)
  t.test(`a failure before the end of the archive: ${message}`, async (t) => {
    const { kubeconfig } = await apiServer(t, onUpload);
    const upload = (await chooseUploadRoute({ kubeconfig }, controlApi))('n', '');
    upload.write(Buffer.from('arch'), () => {});
    const error = await upload.answer.catch((error) => error);
    t.match([error.message, exitCodeOf(error)], [message, exitCode]);
  });
