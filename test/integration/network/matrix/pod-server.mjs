// Runs in a pod. Port 8080 echoes over HTTP and UDP, and makes requests for the test. Port 8443 is a webhook and an aggregated API.
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { hostname } from 'node:os';
import { json, text } from 'node:stream/consumers';

const timeout = () => ({ signal: AbortSignal.timeout(Number(process.env.TIMEOUT_MS)) });
const actions = {
  echo: ({ padding }, { socket }) => ({
    pod: hostname(),
    client: socket.remoteAddress.replace('::ffff:', ''),
    padding,
  }),
  async tcp({ host, port, bytes = 0 }) {
    const request = http.request({ host, port, method: 'POST', agent: false, ...timeout() });
    const [response] = await once(request.end(JSON.stringify({ padding: 'x'.repeat(bytes) })), 'response');
    const { padding, ...answer } = await json(response);
    return { ...answer, bytes: padding.length };
  },
  async udp({ host, port, bytes }) {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    socket.send(Buffer.alloc(bytes), port, host);
    const [answer] = await once(socket, 'message', timeout()).finally(() => socket.close());
    return { bytes: answer.length };
  },
  resolve: ({ name, type }) => new Resolver({ timeout: 3000, tries: 1 }).resolve(name, type),
  async api() {
    const host = process.env.KUBERNETES_SERVICE_HOST;
    const request = https.get({ host, path: '/livez', rejectUnauthorized: false, agent: false, ...timeout() });
    return { status: (await once(request, 'response'))[0].resume().statusCode };
  },
  admit: ({ apiVersion, kind, request: { uid } }) => ({
    apiVersion,
    kind,
    response: { uid, allowed: false, status: { message: `refused by ${hostname()}` } },
  }),
  apis: () => ({ kind: 'APIResourceList', groupVersion: 'matrix.example/v1', resources: [], pod: hostname() }),
};

async function serve(request, response) {
  response.setHeader('content-type', 'application/json');
  try {
    const action = actions[request.url.split(/[/?]/)[1] || 'echo'];
    response.end(JSON.stringify(await action(JSON.parse((await text(request)) || '{}'), request)));
  } catch (error) {
    response.writeHead(502).end(JSON.stringify({ error: error.code ?? error.message }));
  }
}

const udp = createSocket('udp6', (message, { port, address }) => udp.send(message, port, address)).bind(8080);
https.createServer({ cert: process.env.CERT, key: process.env.KEY }, serve).listen(8443);
http.createServer(serve).listen(8080, () => console.log(`${hostname()} listens`));
