// Usage: stalled-clients.mjs <kubeconfig> <host:port>...
// Opens connections to each address, and stalls each at another stage. Prints a line once all have stalled.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { parse } from 'yaml';

const [kubeconfig, ...addresses] = process.argv.slice(2);
const { user } = parse(readFileSync(kubeconfig, 'utf8')).users[0];
const tls = {
  cert: atob(user['client-certificate-data']),
  key: atob(user['client-key-data']),
  rejectUnauthorized: false,
};

const halfRequest = 'GET /healthz HTTP/1.1\r\nHost: node\r\n';
const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';
const halfClientHello = '\x16\x03\x01\x02\x00\x01';

/** The socket stays open even if the server ends its side, as that of a host that has vanished. */
async function stall(socket, event, text, signal) {
  socket.on('error', () => socket.destroy());
  await once(socket, event, { signal });
  socket.write(text, 'latin1');
}

await Promise.all(
  addresses.flatMap((address) => {
    const { hostname, port } = new URL(`tcp://${address}`);
    const options = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port), allowHalfOpen: true };
    const secure = (protocol) => connectTls({ ...options, ...tls, ALPNProtocols: [protocol] });
    return [
      ...['', halfClientHello, halfRequest].map((text) => stall(connect(options), 'connect', text)),
      // Not every port speaks TLS.
      Promise.allSettled([
        stall(secure('http/1.1'), 'secureConnect', halfRequest, AbortSignal.timeout(2000)),
        stall(secure('h2'), 'secureConnect', http2Preface, AbortSignal.timeout(2000)),
      ]),
    ];
  }),
);
console.log('stalled');
process.stdin.resume().on('end', () => process.exit());
