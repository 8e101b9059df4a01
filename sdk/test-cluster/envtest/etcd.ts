// envtest's `etcd`. The objects are in the API server's memory, so this only passes the health check and lends its data directory.
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { resolve } from 'node:path';
import { isAlive } from '../../../bin/process-lock.js';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { Flags } from './flags.ts';
import { endWithTest, tellUser } from './test-process.ts';

const useRealEtcd = 'name a real etcd in TEST_ASSET_ETCD';

function handlerFor(dataDir: string): RequestListener {
  let holder: number | undefined;
  return ({ url = '' }, response) => {
    const [, pid] = /^\/balsa\/claim\/([1-9]\d*)$/.exec(url) ?? [];
    if (url === '/health') response.end('{"health":"true"}');
    else if (pid === undefined) response.writeHead(404).end(`this is Balsa's stand-in: ${useRealEtcd}\n`);
    else if (holder !== undefined && isAlive(holder)) response.writeHead(409).end();
    else {
      holder = Number(pid);
      response.end(dataDir);
    }
  };
}

try {
  const flags = new Flags(process.argv.slice(2));
  const dataDir = resolve(flags.required('data-dir'));
  endWithTest(dataDir);
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const handler = handlerFor(dataDir);
  let hasTold = false;
  for (const url of flags.required('listen-client-urls').split(',')) {
    const { protocol, hostname, port } = new URL(url);
    if (protocol !== 'http:') throw new Error(`--listen-client-urls: only http is served; for ${url}, ${useRealEtcd}`);
    const server = createServer(handler).on('clientError', ({ code }: NodeJS.ErrnoException, socket) => {
      socket.destroy();
      if (hasTold || !code?.startsWith('HPE_')) return;
      hasTold = true;
      tellUser('etcd', `a client wants etcd's own API, which is not served: ${useRealEtcd}`);
    });
    await once(server.listen(Number(port), hostname.replace(/^\[|\]$/g, '')), 'listening');
  }
  const ignored = flags.unread().filter((name) => !['listen-peer-urls', 'advertise-client-urls'].includes(name));
  if (ignored.length > 0) tellUser('etcd', `no effect: --${ignored.join(', --')}`);
  process.on('SIGTERM', () => process.exit());
} catch (error) {
  tellUser('etcd', errorMessage(error));
  process.exit(1);
}
