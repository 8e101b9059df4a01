import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import pino from 'pino';
import t from 'tap';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { Haproxy } from './haproxy.ts';
import { noRouting } from './routing.ts';
import { runtimeChange } from './stats-socket.ts';

const routing = { ...noRouting, listeners: [{ owner: {}, port: 80, tls: false }] };
const settings = { trustedProxies: [], proxyProtocol: false };
const environment = { metricsPort: 0, defaultCertificate: '', endpointsOf: () => [] };

t.test('a host without haproxy says so', async (t) => {
  const dataDir = temporaryDirectory(t);
  const haproxy = new Haproxy({
    ...settings,
    dataDir,
    runDir: dataDir,
    binary: join(dataDir, 'no-such-program'),
    onLost: () => t.fail('nothing ran'),
    logger: pino({ level: 'silent' }),
  });
  await t.rejects(haproxy.apply(routing, environment), /haproxy is not installed/);
  t.equal(haproxy.running, false);
  t.same(readdirSync(join(dataDir, 'ingress')), [], 'no configuration is left');
  await haproxy.stop();
});

t.test('a process is in the pid file before it has answered, and no longer when it has failed', async (t) => {
  const dataDir = temporaryDirectory(t);
  const binary = join(dataDir, 'haproxy');
  const pidFile = join(dataDir, 'ingress/haproxy.pid');
  // Takes every configuration, never answers, and ends when it has found its pid.
  const script = `[ "$1" = -c ] && exit 0\nuntil grep -qsx $$ ${pidFile}; do sleep 0.01; done\necho found > ${dataDir}/seen\n`;
  writeFileSync(binary, `#!/bin/sh\n${script}`, { mode: 0o700 });
  const haproxy = new Haproxy({
    ...settings,
    dataDir,
    runDir: dataDir,
    binary,
    onLost: () => t.fail('nothing served'),
    logger: pino({ level: 'silent' }),
  });
  await t.rejects(haproxy.apply(routing, environment), /HAProxy did not start/);
  t.equal(readFileSync(join(dataDir, 'seen'), 'utf8'), 'found\n');
  t.notOk(existsSync(pidFile));
});

t.test('a refusal on the stats socket is told by its severity, whatever its words', async (t) => {
  const socket = `\0balsa-stats-${process.pid}`;
  const server = createServer((peer) => peer.once('data', () => peer.end('[4]: IP changed\n\n[3]: Busy.\n\n')));
  server.listen(socket);
  t.teardown(() => server.close());
  t.strictSame(await runtimeChange(socket, ['first', 'second']), ['[3]: Busy.']);
});
