import { generateKeyPairSync } from 'node:crypto';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import t from 'tap';
import { readRecord, recordedKeys } from '../../../daemon/acme/order-record.ts';
import { configmaps, events, ingresses, nodes, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { challengeRecord } from '../../../daemon/haproxy/acme-challenges.ts';
import { metrics } from '../../../daemon/lib/metrics/metrics.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { asks, named, pebbleAddress, soon, startAcmeLab } from './acme-lab.ts';
import { gatewayObject, resourceOf } from './gateway-crds.ts';
import { ask } from './lab.ts';

/** Certificates from pebble, validated through a real HAProxy. */
if (inPrivateNetwork(t, import.meta.url)) {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name];
  const acme = await startAcmeLab(t);
  const { lab, pebble, clock, fakes, lead, ingress, event, certificate, verified, why } = acme;
  const { admin } = lab;
  const minute = 60_000;
  const nginx = 'nginx.ingress.kubernetes.io';
  const hostsOf = ({ subjectAltName }) => subjectAltName.replaceAll('DNS:', '').split(', ').sort();
  const nextIn = (ms) => new RegExp(`next attempt at ${new Date(clock.now() + ms).toISOString().slice(0, 19)}`);
  const patchSecret = (name, patch) => lab.mergePatch(secrets, named(name), patch);
  const refuse =
    (status, type, headers = {}, detail = 'no') =>
    (_, response) =>
      response.writeHead(status, headers).end(JSON.stringify({ type: `urn:ietf:params:acme:error:${type}`, detail }));
  /** Resolves when such a request has come, and leaves it unanswered. */
  const hang = (path) => new Promise((resolve) => fakes.set(path, () => resolve(fakes.delete(path))));
  /** Answers the next such requests, and leaves later ones to pebble. */
  const inTurn = (path, ...handlers) =>
    fakes.set(path, (...exchange) => {
      if (handlers.length === 1) fakes.delete(path);
      handlers.shift()(...exchange);
    });
  const retry = (value) => ({ annotations: { 'balsa.io/acme-retry': value } });

  t.beforeEach(async () => {
    await acme.stop();
    for (const namespace of ['default', 'other']) await admin.deleteCollection(ingresses, { namespace });
    fakes.clear();
    acme.orders = acme.requests = 0;
  });

  await t.test('the challenge passes a redirect, an allow-list and a login, and nothing else does', async (t) => {
    const annotations = {
      [`${nginx}/force-ssl-redirect`]: 'true',
      [`${nginx}/whitelist-source-range`]: '192.0.2.0/24',
      [`${nginx}/auth-type`]: 'basic',
      [`${nginx}/auth-secret`]: 'passwords',
    };
    const created = await ingress('guarded', ['guarded.example'], { annotations });
    t.same(await why(ingresses, Date.parse(created.metadata.creationTimestamp)), [], 'no fault at first');
    t.match(await why(), [{ id: 'Certificate', next: /acme-email/ }]);
    await lead();
    await event('guarded', /CertificateReady secret guarded: valid for guarded.example until/);
    t.equal((await verified('guarded.example')).status, 403);
    t.match(String((await ask('guarded.example/.well-known/acme-challenge/unknown')).status), /403|308/);
    const record = await admin.get(configmaps, challengeRecord);
    t.same(record.data ?? {}, {});
    t.notMatch(JSON.stringify(record.metadata.managedFields ?? []), /balsa-acme-/);
    t.same(await why(), []);

    const { metadata, ...backup } = await admin.get(secrets, named('guarded'));
    await acme.stop();
    for (const namespace of ['default', 'kube-system']) await admin.deleteCollection(secrets, { namespace });
    await admin.create(secrets, { ...backup, metadata: { ...named('guarded'), annotations: metadata.annotations } });
    acme.requests = 0;
    await lead();
    await event('guarded', /CertificateReady/);
    t.equal(acme.requests, 0, 'a restored Secret is enough');
    await acme.stop();
    await admin.deleteCollection(events, { namespace: 'default' });
    const expired = Date.parse((await certificate('guarded')).validTo) + minute;
    t.match(await why(ingresses, expired), [{ summary: /has expired, and nothing renews it/ }]);
  });

  await t.test('a shared Secret has all hosts, but neither a wildcard nor one that fails', async (t) => {
    await ingress('one', ['one.example'], { secretName: 'shared' });
    await ingress('two', ['two.example', '*.two.example'], { secretName: 'shared' });
    await lead();
    const first = await certificate('shared');
    t.same([hostsOf(first), acme.orders], [['one.example', 'two.example'], 1]);
    await event('two', /CertificateRefused .*wildcard \*.two.example/);
    await patchSecret('shared', { metadata: { labels: { team: 'shop' } } });
    await pebble.dns('set-servfail', { host: 'typo.example' });
    await ingress('one', ['one.example', 'new.example', 'typo.example'], { secretName: 'shared' });
    await event('one', /CertificateFailed .*cannot validate typo.example/);
    t.same(hostsOf(await certificate('shared')), ['new.example', 'one.example', 'two.example']);
    t.same((await admin.get(secrets, named('shared'))).metadata.labels, { team: 'shop' });
    t.equal((await ask('one.example/.well-known/acme-challenge/of-cert-manager')).by, 'web');
  });

  await t.test("hosts that Let's Encrypt refuses, each at another check, do not hold up the rest", async (t) => {
    const long = `${'a'.repeat(63)}.example`;
    inTurn(
      'order-plz',
      refuse(400, 'rejectedIdentifier', {}, 'Cannot issue for "shop.lan": no valid public suffix'),
      refuse(429, 'rateLimited', {}, 'prevented from requesting certificates for paused.example and possibly others'),
      refuse(429, 'rateLimited', { 'retry-after': '7200' }, 'too many failed authorizations (5) for "often.example"'),
    );
    inTurn('finalize-order', refuse(403, 'caa', {}, 'rechecking caa: CAA record for caa.example prevents issuance'));
    await ingress('mixed', [long, 'shop.lan', 'paused.example', 'often.example', 'caa.example']);
    await lead();
    const first = await certificate('mixed');
    t.same(hostsOf(first), [long]);
    t.match(await event('mixed', nextIn(120 * minute)), /shop.lan.*; then .*caa.example/);
    await ingress('mixed', [long, 'added.example']);
    t.same(hostsOf(await certificate('mixed', first)), [long, 'added.example'], 'Retry-After left with its host');
  });

  await t.test("one namespace's long lists and slow orders hold up no other", async (t) => {
    const rest = `.${'a'.repeat(56)}`.repeat(4);
    const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
    for (const name of ['a', 'b', 'c']) {
      const tls = [{ hosts: Array.from({ length: 1500 }, (_, index) => `${name}${index}${rest}.example`) }];
      await admin.create(ingresses, { metadata: named(`other/${name}`), spec: { defaultBackend, tls } });
    }
    for (let index = 0; index < 20; index++) await ingress(`other/slow${index}`, [`slow${index}.example`]);
    const hanging = [];
    fakes.set('order-plz', (request) => hanging.push(request));
    await lead();
    await soon("the namespace's workers", () => hanging.length >= 4);
    fakes.clear();
    await ingress('neighbour', ['neighbour.example']);
    await certificate('neighbour');
    t.same([hanging.length, acme.orders, acme.problem()], [4, 1, undefined]);
  });

  await t.test('failures back off across leaders, until the user asks', async (t) => {
    await pebble.dns('set-servfail', { host: 'late.example' });
    await ingress('late', ['late.example']);
    await lead();
    await event('late', nextIn(2 * minute));
    t.match(await why(), [{ id: 'Certificate', evidence: [/cannot validate late.example/], command: /acme-retry=/ }]);
    await lead();
    await event('late', nextIn(2 * minute));
    t.equal(acme.orders, 1);
    clock.advance(2 * minute);
    await event('late', nextIn(4 * minute));
    await pebble.dns('clear-servfail', { host: 'late.example' });
    await ingress('late', ['late.example'], retry('1'));
    await event('late', /CertificateReady/);
    t.same([acme.orders, await why()], [3, []]);
  });

  await t.test('Retry-After holds against the user and a new leader, and its event is repeated', async (t) => {
    fakes.set('order-plz', refuse(429, 'rateLimited', { 'retry-after': '7200' }));
    await ingress('limited', ['limited.example']);
    await lead();
    t.match(await event('limited', nextIn(120 * minute)), /answers 429: rateLimited: no/);
    fakes.clear();
    acme.requests = 0;
    await ingress('limited', ['limited.example'], retry('1'));
    await lead();
    await event('limited', nextIn(120 * minute));
    await admin.deleteCollection(events, { namespace: 'default' });
    clock.advance(119 * minute);
    await event('limited', nextIn(minute));
    t.equal(acme.requests, 0);
    clock.advance(minute);
    await certificate('limited');
  });

  await t.test('Retry-After from a server in maintenance holds for all certificates', async (t) => {
    const headers = { date: new Date(1e12).toUTCString(), 'retry-after': new Date(1e12 + 30 * minute).toUTCString() };
    fakes.set('dir', refuse(503, 'serverInternal', headers));
    for (const name of ['a', 'b']) await ingress(name, [`${name}.example`]);
    await lead();
    for (const name of ['a', 'b']) await event(name, nextIn(30 * minute));
    t.equal(acme.requests, 1);
  });

  await t.test('one order outlasts a change of leader at each step, and an outage', async (t) => {
    await ingress('resumed', ['resumed.example']);
    for (const step of ['authZ', 'finalize-order', 'certZ']) await Promise.all([hang(step), lead()]);
    fakes.set('my-order', refuse(400, 'badNonce'));
    await lead();
    t.match(await event('resumed', nextIn(15_000)), /answers 400: badNonce/);
    await acme.stop();
    fakes.clear();
    await ingress('resumed', ['resumed.example'], retry('1'));
    fakes.set('certZ', refuse(502, 'serverInternal'));
    await lead();
    await event('resumed', nextIn(15_000));
    fakes.clear();
    clock.advance(15_000);
    await certificate('resumed');
    t.equal(acme.orders, 1);
  });

  await t.test('the CA is asked once every node answers, and a Secret that appears meanwhile stays', async (t) => {
    const metadata = { name: 'slow', labels: { 'balsa.io/ingress': 'true' } };
    await admin.create(nodes, { metadata, spec: {}, status: { conditions: [{ type: 'Ready', status: 'True' }] } });
    fakes.set('chalZ', refuse(400, 'tooEarly'));
    await ingress('raced', ['raced.example']);
    await lead();
    await soon('the first node', async () => {
      const [answer] = Object.values((await admin.get(configmaps, challengeRecord)).data);
      const { status, seen } = await ask(`raced.example/.well-known/acme-challenge/${answer.split('.')[0]}`);
      return status === 200 && seen === undefined && acme.orders === 1;
    });
    await lab.tlsSecret('default', 'raced', 'mine.example');
    fakes.clear();
    await admin.delete(nodes, { name: 'slow' });
    await event('raced', /CertificateNotManaged/);
    t.same(hostsOf(await certificate('raced')), ['mine.example']);
    const { failure } = await readRecord(admin, 'default/raced', `https://${pebbleAddress}:14001/dir`);
    t.match(failure.message, /somebody else has written it/);
  });

  await t.test("nothing is ordered for others' Secrets and hosts", async (t) => {
    await patchSecret('resumed', { data: (await admin.get(secrets, named('raced'))).data });
    await admin.create(secrets, { metadata: named('opaque') });
    for (const name of ['resumed', 'opaque']) await ingress(name, [`${name}.example`]);
    await ingress('theirs', ['theirs.example'], { annotations: { 'cert-manager.io/cluster-issuer': 'acme' } });
    await ingress('other/second', ['opaque.example']);
    await lead();
    for (const name of ['resumed', 'opaque']) await event(name, /CertificateNotManaged .*Balsa did not issue/);
    await event('theirs', /CertificateNotManaged .*left to cert-manager/);
    await event('second', /CertificateRefused .*belongs to namespace default/);
    t.equal(acme.requests, 0);
  });

  await t.test('a deleted Secret gets a new key, but not again and again', async (t) => {
    await ingress('pruned', ['pruned.example']);
    await lead();
    const keys = new Set();
    for (let round = 0; round < 3; round++) {
      keys.add((await certificate('pruned')).publicKey.export({ format: 'jwk' }).x);
      await admin.delete(secrets, named('pruned'));
    }
    t.match(await event('pruned', nextIn(720 * minute)), /issued 3 times in a row/);
    t.same([keys.size, acme.orders], [3, 3]);
  });

  await t.test('another server issues again, through a proxy, once it is right and trusted', async (t) => {
    const tunnels = new Set();
    const proxy = createServer().on('connect', ({ url }, socket) => {
      tunnels.add(url);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(socket, connect(14_000, pebbleAddress), socket, () => {});
    });
    proxy.listen(3128, '127.0.0.1').unref();
    process.env['HTTPS_PROXY'] = 'http://127.0.0.1:3128';
    t.teardown(() => delete process.env['HTTPS_PROXY']);
    const old = await certificate('late');
    await ingress('late', ['late.example']);
    await lead({ server: `${pebble.url}ectory` });
    await event('late', /is not an ACME directory .*the present certificate ends/);
    await lead({ server: pebble.url, ca: undefined });
    await event('late', /--acme-ca-file/);
    await lead({ server: pebble.url, email: 'new@shop.example' });
    await certificate('late', old);
    t.same([...tunnels], [`${pebbleAddress}:14000`]);
  });

  await t.test('a Gateway gets one once it listens for HTTP', async (t) => {
    await lead();
    await lab.installGatewayApi();
    const gateways = resourceOf('Gateway');
    const tls = { certificateRefs: [{ name: 'gate' }] };
    const listeners = [{ name: 'https', port: 443, protocol: 'HTTPS', hostname: 'gate.example', tls }];
    const gateway = gatewayObject('Gateway', 'gate', { gatewayClassName: 'balsa', listeners }, { annotations: asks });
    await admin.create(gateways, gateway);
    await event('gate', /CertificateRefused/);
    t.match(await why(gateways), [{ id: 'Certificate', evidence: [/add a listener with protocol HTTP/] }]);
    const spec = { listeners: [...listeners, { name: 'http', port: 80, protocol: 'HTTP' }] };
    await lab.mergePatch(gateways, named('gate'), { spec });
    t.equal((await verified('gate.example')).status, 404);
    await admin.delete(gateways, named('gate'));
  });

  // Last, since pebble's clock stays behind.
  await t.test('renewal begins after two thirds, and drops a failing host only near the end', async (t) => {
    const old = await certificate('shared');
    const [from, to] = [old.validFrom, old.validTo].map(Date.parse);
    const age = (share) => clock.advance(Math.round(from + (to - from) * share) - clock.now());
    // Another account, without valid authorizations. Its key is one that a user may bring.
    const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs1', format: 'pem' });
    await patchSecret('kube-system/balsa-acme-account', { data: { 'tls.key': btoa(key) } });
    await pebble.dns('set-servfail', { host: 'two.example' });
    await ingress('shared', ['one.example', 'two.example']);
    age(0.66);
    await lead();
    await event('shared', /CertificateReady/);
    t.equal(acme.requests, 0);
    age(0.67);
    await event('shared', nextIn(2 * minute));
    t.equal((await certificate('shared')).serialNumber, old.serialNumber);
    t.equal(acme.problem(), undefined);
    t.match(await metrics.metrics(), `expiration_timestamp_seconds{namespace="default",secret="shared"} ${to / 1000}`);
    const overdueAt = to / 1000 - 21 * 86_400;
    t.match(await metrics.metrics(), `overdue_timestamp_seconds{namespace="default",secret="shared"} ${overdueAt}`);
    age(0.91);
    t.same(hostsOf(await certificate('shared', old)), ['one.example']);
    await ingress('shared', ['one.example']);
    await event('shared', /due for renewal already: check the servers' clocks/);
    t.equal(acme.orders, 3);
    await soon('the end of unused records', async () => (await recordedKeys(admin)).join() === 'default/shared');
    fakes.set('dir', refuse(503, 'serverInternal'));
    age(0.999);
    t.match(await metrics.metrics(), /overdue_timestamp_seconds.*secret="shared"/);
    await acme.stop();
    t.notMatch(await metrics.metrics(), /secret="shared"/);
  });
}
