import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { followRenewals } from '../transport/tls/renewals.ts';
import { openPki } from './live-pki.ts';
import { readPair, writePair } from './pki.ts';
import { kubeletCertificateMetrics } from './testing/kubelet-certificate-metrics.ts';

const day = 86_400_000;
const directory = temporaryDirectory(t);
const names = ['--node-name', 'n1', '--node-ip', '10.9.8.7'];
const config = configFromArguments(['--data-dir', directory, ...names, '--certificate-lifetime', '720h']);

t.test('a port shows the new certificate to new connections, and keeps the old ones', async (t) => {
  const pki = await openPki(config, createLogger('test', 'silent'));
  t.teardown(() => pki.stop());
  const { apiserver, admin } = pki.leaves;
  const context = () => ({ cert: apiserver.cert, key: apiserver.key, ca: pki.cas.ca.cert });
  const server = createServer({ ...context(), requestCert: true, rejectUnauthorized: false }, (socket) =>
    socket.pipe(socket),
  );
  followRenewals(server, pki.renewals, context);
  const port = await listenOnLoopback(server);
  const visit = async (): Promise<{ socket: TLSSocket; shown: string }> => {
    // Certificates made for a clock that was moved forward are not valid yet.
    const socket = connect({ host: '127.0.0.1', port, cert: admin.cert, key: admin.key, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    return { socket, shown: socket.getPeerX509Certificate()!.fingerprint256 };
  };
  const fingerprint = () => new X509Certificate(apiserver.cert).fingerprint256;

  const before = await visit();
  t.equal(before.shown, fingerprint());
  await pki.renew(new Date(Date.now() + 15 * day));
  t.equal(before.shown, fingerprint(), 'half of its time is left');
  await pki.renew(new Date(Date.now() + 21 * day));
  t.not(before.shown, fingerprint());
  const after = await visit();
  t.equal(after.shown, fingerprint());
  before.socket.write('still here');
  t.equal(String((await once(before.socket, 'data'))[0]), 'still here');
  before.socket.destroy();
  after.socket.destroy();
  server.close();
});

t.test("the kubelet's metrics show its certificate's time left, and failed renewals", async (t) => {
  const dataDir = t.testdir();
  const own = configFromArguments(['--data-dir', dataDir, ...names, '--certificate-lifetime', '720h']);
  const pki = await openPki(own, createLogger('test', 'silent'));
  t.teardown(() => pki.stop());
  // The counters are the process's, and other tests may have raised them.
  const before = (await kubeletCertificateMetrics()).renewalErrors;
  const oneMore = before.map((count) => count + 1);
  await pki.renew(new Date());
  t.strictSame(await kubeletCertificateMetrics(), { daysLeft: [30, 30], renewalErrors: before });
  t.ok(before.every(Number.isInteger), 'the counters exist before the first failure');

  const obstacle = join(dataDir, 'pki/kubelet.key.new');
  mkdirSync(obstacle);
  const due = new Date(Date.now() + 21 * day);
  await t.rejects(pki.renew(due), /EISDIR/);
  t.strictSame(await kubeletCertificateMetrics(), { daysLeft: [30, 30], renewalErrors: oneMore });

  rmSync(obstacle, { recursive: true });
  await pki.renew(due);
  t.strictSame(await kubeletCertificateMetrics(), { daysLeft: [51, 51], renewalErrors: oneMore });
});

t.test('a crash between the key and the certificate leaves a pair that fits', async (t) => {
  const pki = await openPki(config, createLogger('test', 'silent'));
  await pki.stop();
  const { kubelet, control } = pki.leaves;
  const fresh = { cert: kubelet.cert, key: kubelet.key };
  writePair(directory, 'crashed', { cert: control.cert, key: control.key });
  writeFileSync(join(directory, 'crashed.crt.new'), fresh.cert);
  t.equal(readPair(directory, 'crashed')?.cert, control.cert, 'the key was not written yet');
  writeFileSync(join(directory, 'crashed.key.new'), fresh.key);
  renameSync(join(directory, 'crashed.key.new'), join(directory, 'crashed.key'));
  t.same(readPair(directory, 'crashed'), fresh);
  t.equal(readFileSync(join(directory, 'crashed.crt'), 'utf8'), fresh.cert);
});
