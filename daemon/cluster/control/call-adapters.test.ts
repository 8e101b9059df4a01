import { X509Certificate } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { status } from '@grpc/grpc-js';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { callAdapters } from './call-adapters.ts';

t.test('a connection from before a rotation gets no further reply, and makes no further call', async (t) => {
  const [old, next] = [await createCa('kubernetes', new Date()), await createCa('kubernetes', new Date())];
  const { cert } = await issue(old, { commonName: 'jane', usages: ['client'], days: 1 }, new Date());
  const getAuthContext = () => ({ sslPeerCertificate: new X509Certificate(cert).toLegacyObject() });
  const call = Object.assign(new PassThrough({ objectMode: true }), { getAuthContext });
  const errors: unknown[] = [];
  call.on('error', (error) => errors.push(error));
  const tls = { clientCa: old.cert };
  const { streaming, callerOf } = callAdapters({ as: () => ({}) }, tls, undefined, createLogger('test', 'silent'));
  await streaming(async function* () {
    tls.clientCa = next.cert + old.cert;
    yield 'during';
    tls.clientCa = next.cert;
    yield 'after';
  })(call);
  t.same([call.read(), call.read()], ['during', null]);
  t.match(errors, [{ code: status.UNAUTHENTICATED }]);
  t.throws(() => callerOf(call), /the CAs were rotated/);
});

t.test("a removed node's watch gets no further reply", async (t) => {
  const sslPeerCertificate = { subject: { O: 'system:nodes', CN: 'system:node:n2' } };
  const call = Object.assign(new PassThrough({ objectMode: true }), { getAuthContext: () => ({ sslPeerCertificate }) });
  const errors: Error[] = [];
  call.on('error', (error) => errors.push(error));
  const removed = new Set<string>();
  const isRevoked = ({ node }) => removed.has(node);
  const { streaming } = callAdapters({ as: () => ({}) }, { clientCa: '' }, isRevoked, createLogger('test', 'silent'));
  await streaming(async function* () {
    yield 'before';
    removed.add('n2');
    yield 'after';
  })(call);
  t.same([call.read(), call.read()], ['before', null]);
  t.match(errors[0], { code: status.UNAUTHENTICATED, details: /n2 was removed/ });
});

t.test('a name that an impersonation header would trim is refused', async (t) => {
  const { callerOf } = callAdapters({ as: () => ({}) }, { clientCa: '' }, undefined, createLogger('test', 'silent'));
  const caller = (subject) => callerOf({ getAuthContext: () => ({ sslPeerCertificate: { subject } }) });
  for (const subject of [
    { CN: 'jane', O: ['a', 'system:masters '] },
    { CN: 'jane', O: '\tsystem:masters' },
    { CN: ' root' },
  ])
    t.throws(() => caller(subject), /without that white space/);
  t.equal(caller({ CN: 'Jane Doe', O: 'site admins' }).name, 'Jane Doe');
});
