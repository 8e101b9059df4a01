import { createServer } from 'node:http';
import { createConnection } from 'node:net';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { eventually } from '../lib/testing/eventually.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { boundHeaders, UnfinishedRequests } from './unfinished-requests.ts';

const maxBytes = 100_000;
const server = createServer({ maxHeaderSize: maxBytes }, async (request, response) =>
  response.end(request.method === 'PUT' ? 'refused' : `got ${(await text(request)).length}.`),
);
server.on('upgrade', (_, socket) => {
  socket.write('upgraded');
  socket.pipe(socket);
});
const accepted = [];
server.on('connection', boundHeaders(server, new UnfinishedRequests(maxBytes)));
server.on('connection', (socket) => accepted.push(socket));
const port = await listenOnLoopback(server);
t.teardown(() => {
  for (const socket of accepted) socket.destroy();
  server.close();
});

function connect() {
  const client = { socket: createConnection(port, '127.0.0.1'), received: '' };
  client.socket.on('error', () => {}).on('data', (chunk) => (client.received += chunk));
  return client;
}

t.test('beyond the limit, the oldest unfinished headers lose their connection', async (t) => {
  const clients = [];
  for (let index = 0; index < 3; index++) {
    clients.push(connect());
    clients[index].socket.write(`GET / HTTP/1.1\r\nHost: a\r\nLong: ${'x'.repeat(40_000)}`);
    await eventually('the server has read them', () => accepted[index]?.bytesRead > 40_000);
  }
  t.strictSame(
    accepted.map(({ destroyed }) => destroyed),
    [true, false, false],
  );
  for (const client of clients.slice(1)) {
    client.socket.write('\r\n\r\n');
    await eventually('the answer', () => client.received.endsWith('got 0.'));
  }
});

t.test('bodies, finished headers and upgraded streams do not count', async (t) => {
  const client = connect();
  const body = 'x'.repeat(5 * maxBytes);
  for (let index = 1; index <= 5; index++) {
    client.socket.write(`POST / HTTP/1.1\r\nHost: a\r\nLong: ${'x'.repeat(90_000)}\r\n`);
    client.socket.write(`Content-Length: ${body.length}\r\n\r\n${body}`);
    await eventually('the answer', () => client.received.split(`got ${body.length}.`).length > index);
  }
  client.socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
  await eventually('the upgrade', () => client.received.endsWith('upgraded'));
  client.socket.write(body);
  await t.resolves(eventually('the echo', () => client.received.endsWith(body)));
});

t.test('a request that has been refused counts until it has arrived', async (t) => {
  const client = connect();
  client.socket.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\n\r\n');
  await eventually('the refusal', () => client.received.endsWith('refused'));
  client.socket.write('x'.repeat(2 * maxBytes));
  await t.resolves(eventually('the end', () => accepted.at(-1).destroyed, 3000));
});
