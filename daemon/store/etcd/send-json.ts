import type { PlainResponse } from '../../transport/grpc/server.ts';

export function sendJson(response: PlainResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(JSON.stringify(body));
}
