import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import { Http1Exchange } from '../../api/http/http1-exchange.ts';
import { createLogger } from '../../lib/logger.ts';
import { BackupGateway, type GatewayAccess } from '../gateway.ts';
import { gatewayPath } from '../job-messages.ts';

/** Serves a gateway on loopback. `tokens` says what each token allows. */
export async function startTestGateway(t: Test, tokens: Record<string, GatewayAccess>) {
  const authorize = async (token: string) => (Object.hasOwn(tokens, token) ? tokens[token] : undefined);
  const gateway = new BackupGateway({ authorize, spoolDirectory: tmpdir(), logger: createLogger('gateway', 'error') });
  const server = createServer((request, response) => void gateway.handle(new Http1Exchange(request, response)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { port, locationFor: (token: string) => `rest:http://node:${token}@127.0.0.1:${port}${gatewayPath}` };
}
