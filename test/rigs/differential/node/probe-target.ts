import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { newCa, servingCertificate } from '../../../../daemon/api/testing/certificates.ts';
import { frame } from '../../../../daemon/transport/grpc/framing.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { benchAddresses } from '../../../bench/common/testbed.ts';

/** The latest request for each path, which is `/<pod>/<label>/<status to answer with>`, or for each gRPC service. */
export type ProbeRequests = ReadonlyMap<string, object>;

const serving = Buffer.from([0x08, 1]);

/** Answers probes and hooks at 10.77.0.200: HTTP on port 8080, HTTPS on 8443, and gRPC's health check on 9090. */
export async function startProbeTarget(scope: Scope): Promise<ProbeRequests> {
  const requests = new Map<string, object>();
  const answer: RequestListener = ({ url = '', method, headers }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://target');
    requests.set(url, { method, ...headers, 'user-agent': headers['user-agent']?.replace(/\/1\.\d+/, '') });
    const location = searchParams.get('to');
    response.writeHead(Number(pathname.split('/').at(-1)), location === null ? {} : { location }).end();
  };
  const grpc = createHttp2Server((request, response) => {
    request.on('data', (message: Buffer) => requests.set(message.subarray(7).toString(), { grpc: request.url }));
    request.on('end', () => {
      response.setHeader('content-type', 'application/grpc');
      response.addTrailers({ 'grpc-status': '0' });
      response.end(frame(serving));
    });
  });
  const { cert, key } = servingCertificate(newCa('probe-target'), 'DNS:target');
  const servers = { 8080: createServer(answer), 8443: createHttpsServer({ cert, key }, answer), 9090: grpc };
  for (const [port, server] of Object.entries(servers)) {
    server.on('connection', (socket) => socket.unref());
    scope.teardown(() => void server.close());
    await once(server.listen(Number(port), benchAddresses[0]), 'listening');
  }
  return requests;
}
