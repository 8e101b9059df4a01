import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import t from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { ExternalStore } from '../../../daemon/store/external/external.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { freePorts } from '../../harness/free-ports.ts';

// Both listeners with mutual TLS: members find each other, clients need a certificate of the store's own authority.

const logger = createLogger('test', 'fatal');
const directory = temporaryDirectory(t);
const now = new Date();
const authority = await createCa('etcd-ca', now);
const stranger = await createCa('another-ca', now);
const names = ['127.0.0.1', 'localhost'];
const usages = ['server', 'client'] as const;
const pair = await issue(authority, { commonName: 'member', names, usages, days: 1 }, now);
const foreign = await issue(stranger, { commonName: 'nobody', names, usages, days: 1 }, now);
const tls = { cert: pair.cert, key: pair.key, ca: authority.cert };

const ports = await freePorts(4);
const initialMembers = [0, 1].map((index) => ({ name: `m${index}`, peerUrls: [`https://127.0.0.1:${ports[index]}`] }));
const members = await Promise.all(
  [0, 1].map((index) =>
    startEmbeddedStore({
      dataDir: join(directory, `m${index}`),
      nodeName: `m${index}`,
      clusterToken: 'tls',
      initialMembers,
      peerListen: { host: '127.0.0.1', port: ports[index]!, tls },
      peerUrls: [`https://127.0.0.1:${ports[index]}`],
      clientListen: { host: '127.0.0.1', port: ports[index + 2]!, tls },

      logger,
    }),
  ),
);
t.teardown(() => Promise.all(members.map((member) => member.stop())));
const endpoint = `https://127.0.0.1:${ports[2]}`;

t.test('members replicate over mutual TLS', async (t) => {
  await members[0]!.store.put({ key: Buffer.from('a'), value: Buffer.from('1') });
  t.equal((await members[1]!.store.range({ key: Buffer.from('a') })).count, 1);
});

t.test('etcdctl gets in with a certificate, and only with one', async (t) => {
  for (const [name, text] of Object.entries({ ...tls, foreignCert: foreign.cert, foreignKey: foreign.key })) {
    writeFileSync(join(directory, name), text);
  }
  const file = (name: string) => join(directory, name);
  const patient = ['--dial-timeout=60s', '--command-timeout=60s'];
  // One that is not let in tries until its time is up.
  const hasty = ['--dial-timeout=2s', '--command-timeout=2s'];
  const etcdctl = (...args: string[]) =>
    promisify(execFile)('etcdctl', [`--endpoints=${endpoint}`, `--cacert=${file('ca')}`, ...patient, ...args], {
      env: { ...process.env, ETCDCTL_API: '3' },
    });
  const { stdout } = await etcdctl(`--cert=${file('cert')}`, `--key=${file('key')}`, 'get', 'a', '--print-value-only');
  t.equal(stdout.trim(), '1');
  // Members make themselves known soon after they start; then clients find all of them through one.
  for (let known = 0; known < 2;) {
    const status = await etcdctl(`--cert=${file('cert')}`, `--key=${file('key')}`, 'endpoint', 'status', '--cluster');
    known = status.stdout
      .trim()
      .split('\n')
      .filter((line) => line.startsWith('https://')).length;
  }
  await t.rejects(etcdctl(...hasty, 'get', 'a'), /context deadline exceeded/, 'no certificate');
  await t.rejects(
    etcdctl(...hasty, `--cert=${file('foreignCert')}`, `--key=${file('foreignKey')}`, 'get', 'a'),
    /context deadline exceeded/,
    'a stranger’s',
  );
});

t.test('the external store reaches it', async (t) => {
  const warnings: Error[] = [];
  process.on('warning', (warning) => warnings.push(warning));
  const store = new ExternalStore({ endpoints: [endpoint], tls, logger });
  await store.connect();
  t.equal((await store.range({ key: Buffer.from('a') })).count, 1);
  await store.stop();
  t.same(warnings, []);
});

t.test('the external store believes no certificate that is for other addresses', async (t) => {
  const elsewhere = await issue(authority, { commonName: 'member', names: ['192.0.2.1'], usages, days: 1 }, now);
  const server = createTlsServer({ cert: elsewhere.cert, key: elsewhere.key, ALPNProtocols: ['h2'] });
  const port = await listenOnLoopback(server);
  const store = new ExternalStore({ endpoints: [`https://127.0.0.1:${port}`], tls, logger });
  await t.rejects(store.range({ key: Buffer.from('a') }), /does not match certificate/);
  await store.stop();
  server.close();
});
