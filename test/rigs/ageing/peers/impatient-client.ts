/** Begins requests to the node of a kubeconfig, and gives each up at another stage. Arguments: the kubeconfig, and a name to ask for. */
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { readKubeconfig } from '../../../../daemon/client/kubeconfig.ts';

const [kubeconfig, name] = process.argv.slice(2);
const { server, ca, cert, key } = readKubeconfig(kubeconfig);
const host = new URL(server).hostname;
const configMaps = '/api/v1/namespaces/default/configmaps';
const watch = `${configMaps}?watch=1&labelSelector=${name}`;

async function sendOverTls(port: number, text: string, awaitsAnswer = false): Promise<void> {
  const socket = connectTls({ host, port, cert, key, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  await new Promise((resolve) => socket.write(text, resolve));
  if (awaitsAnswer) await once(socket, 'data');
  socket.destroy();
}

async function overHttp2(path: string, body?: string): Promise<void> {
  const session = connectHttp2(server, { ca, cert, key });
  const stream = session.request({ ':method': body ? 'POST' : 'GET', ':path': path });
  await (body ? new Promise((resolve) => stream.write(body, resolve)) : once(stream, 'response'));
  session.destroy();
}

const head = (method: string, path: string): string => `${method} ${path} HTTP/1.1\r\nHost: ${name}\r\n`;
const attempts = [
  ...[6443, 6440, 2379, 10250].map((port) => async () => {
    const socket = connect(port, host);
    await once(socket, 'connect');
    socket.resetAndDestroy();
  }),
  ...[6443, 10250].map((port) => () => sendOverTls(port, head('GET', '/healthz'))),
  () => sendOverTls(6443, `${head('POST', configMaps)}Content-Type: application/json\r\nContent-Length: 999\r\n\r\n{`),
  () => sendOverTls(6443, `${head('GET', watch)}\r\n`, true),
  () => sendOverTls(6443, `${head('GET', `/apis/${name}.example.com/v1/${name}`)}\r\n`, true),
  () => sendOverTls(6443, `${head('GET', `/apis/${name}.example.com/v1/${name}?watch=1`)}\r\n`, true),
  () => sendOverTls(6443, `${head('GET', `${configMaps}/none/${name}`)}\r\n`, true),
  () => sendOverTls(6443, `${head('GET', configMaps)}Authorization: Bearer ${name}\r\n\r\n`, true),
  () => overHttp2(watch),
  () => overHttp2(configMaps, '{'),
];
for (let i = 0; i < 5; i++) await Promise.all(attempts.map((attempt) => attempt()));
