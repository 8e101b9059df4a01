import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { alternativeNames, der, hex, requestDer, sequence } from '../../apimachinery/testing/certificate-requests.ts';
import { answered, certificateFor, issued } from '../../apimachinery/testing/pod-certificates.ts';
import { podcertificaterequests } from '../../apimachinery/types/resources.ts';
import { serveApi } from '../testing/serve-api.ts';
import { grantRole } from '../testing/set-up.ts';

const { http: admin, client, connectAs } = await serveApi(t);
const node = connectAs('system:node:n1', ['system:nodes']);
const core = '/api/v1/namespaces/default';
const requests = '/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests';
const apiGroups = ['certificates.k8s.io'];
const signerName = 'example.com/pods';
const told = ({ code, body }) => (code < 300 ? 'accepted' : `${code} ${body.message}`);

const uidOf = async (path, name, more = {}) =>
  (await admin.create(path, { ...more, metadata: { name, ...more.metadata } })).metadata.uid;
const containers = [{ name: 'c', image: 'i' }];
const sources = [{ podCertificate: { signerName, keyType: 'ED25519', keyPath: 'key' } }];
const podOn = (nodeName) => ({ spec: { nodeName, containers, volumes: [{ name: 'v', projected: { sources } }] } });
const stub = requestDer([]);
const spec = {
  signerName,
  serviceAccountName: 'default',
  serviceAccountUID: await uidOf(`${core}/serviceaccounts`, 'default'),
  nodeName: 'n1',
  nodeUID: await uidOf('/api/v1/nodes', 'n1'),
  podName: 'own',
  podUID: await uidOf(`${core}/pods`, 'own', podOn('n1')),
  stubPKCS10Request: stub.toString('base64'),
};
const request = (name, changed = {}, metadata = {}) => ({
  metadata: { name, ...metadata },
  spec: { ...spec, ...changed },
});

t.test('a request has a key that signers support, and proves that it has it', async (t) => {
  const withKey = ({ publicKey }) => {
    const info = sequence(hex('020100'), sequence(), publicKey.export({ type: 'spki', format: 'der' }), der(0xa0));
    return { stubPKCS10Request: sequence(info, hex('300506032b6570'), der(3, Buffer.alloc(65))).toString('base64') };
  };
  for (const [changed, expected] of [
    [{ stubPKCS10Request: '' }, 'exactly one of (stubPKCS10Request)'],
    [{ stubPKCS10Request: 'AAAA' }, 'spec.stubPKCS10Request: Invalid value: must be a valid PKCS#10 CSR'],
    [{ stubPKCS10Request: 'A'.repeat(16_000) }, 'may not be more than 10240 bytes'],
    [withKey(generateKeyPairSync('ed25519')), 'invalid signature'],
    [withKey(generateKeyPairSync('x25519')), 'unknown public key type'],
    [withKey(generateKeyPairSync('rsa', { modulusLength: 1024 })), '"1024-bit modulus"'],
    [withKey(generateKeyPairSync('ec', { namedCurve: 'secp224r1' })), '"curve P-224"'],
    [{ podUID: '' }, 'spec.podUID: Invalid value: "": must not be empty'],
    [{ maxExpirationSeconds: 3599 }, 'must be in the range [3600, 7862400]'],
  ])
    t.match(told(await admin.post(requests, request('a', changed))), expected);
  t.equal((await admin.post(requests, { metadata: { name: 'a' } })).code, 422);

  const created = await admin.create(requests, { ...request('fixed'), status: answered('Denied') });
  t.same([created.spec.maxExpirationSeconds, created.status], [86400, {}]);
  t.match(told(await admin.merge(`${requests}/fixed`, { spec: { podName: 'b' } })), 'field is immutable');
});

t.test('a request is answered once, with a certificate that fits it', async (t) => {
  await admin.create(requests, request('answer', { maxExpirationSeconds: 7200 }));
  const answer = async (status, query = '?dryRun=All') =>
    told(await admin.merge(`${requests}/answer/status${query}`, { status }));
  const now = Date.now();
  const good = issued({ spec }, now);
  const foreign = certificateFor(generateKeyPairSync('ed25519').publicKey, now, now + 3600_000);
  const named = (name) => issued({ spec }, now, 3600_000, [alternativeNames(der(0x82, Buffer.from(name)))]);
  for (const [status, expected] of [
    [named('a.example'), 'accepted'],
    [answered('Denied'), 'accepted'],
    [answered('Approved'), 'Unsupported value: "Approved"'],
    [{ conditions: [...good.conditions, ...answered('Failed').conditions] }, 'at most one condition'],
    [{ ...good, ...answered('Failed') }, 'non-condition status fields must be empty'],
    [{ ...good, conditions: [] }, 'status is immutable unless transitioning'],
    [answered('Issued'), 'must contain at least one certificate'],
    [{ ...good, certificateChain: foreign }, 'not issued to the requested public key'],
    [named('a..example'), "DNSName should not contain '..'"],
    [{ ...good, notAfter: null }, 'status.notAfter: Required value'],
    [{ ...good, notBefore: good.notAfter }, 'the NotBefore time encoded'],
    [{ ...good, notAfter: good.notBefore }, 'the NotAfter time encoded'],
    [issued({ spec }, now - 360_000), 'within 5 minutes'],
    [issued({ spec }, now, 3599_000), 'lifetime must be >= 1 hour'],
    [issued({ spec }, now, 7201_000), 'spec.maxExpirationSeconds (7200)'],
    [{ ...good, beginRefreshAt: good.notBefore }, '10 minutes after status.notBefore'],
    [{ ...good, beginRefreshAt: good.notAfter }, '10 minutes before status.notAfter'],
  ])
    t.match(await answer(status), expected);

  const key = { namespace: 'default', name: 'answer' };
  const applied = { apiVersion: 'certificates.k8s.io/v1', kind: 'PodCertificateRequest', metadata: key, status: good };
  const options = { type: 'apply', subresource: 'status', fieldManager: 'signer' };
  t.same((await client.patch(podcertificaterequests, key, applied, options)).status, good);
  t.equal(await answer(good, ''), 'accepted');
  t.match(await answer(named('a.example')), 'immutable after PodCertificateRequest is issued');
});

t.test('only who may sign for the signer answers', async (t) => {
  await admin.create(requests, request('signed'));
  await grantRole(admin, 'status', [{ apiGroups, resources: ['podcertificaterequests/status'], verbs: ['*'] }], 'jane');
  const jane = connectAs('jane');
  const deny = async (who) => told(await who.merge(`${requests}/signed/status`, { status: answered('Denied') }));
  t.match(await deny(jane), /^422 .*User "jane" is not permitted to "sign" for signer "example.com\/pods"/);
  t.match(await deny(node), /^403/);

  const sign = { apiGroups, resources: ['signers'], verbs: ['sign'], resourceNames: [signerName] };
  await grantRole(admin, 'sign', [sign], 'jane');
  t.equal(await deny(jane), 'accepted');
});

t.test('a node asks only for its own pods, and only the signers that they name', async (t) => {
  const otherUid = await uidOf(`${core}/pods`, 'other', podOn('n2'));
  const annotations = { 'kubernetes.io/config.mirror': 'hash' };
  const mirrorUid = await uidOf(`${core}/pods`, 'mirror', { ...podOn('n1'), metadata: { annotations } });
  const strongerUid = await uidOf(`${core}/serviceaccounts`, 'stronger');
  const ask = async (changed, metadata?) =>
    told(await node.post(`${requests}?dryRun=All`, request('a', changed, metadata)));
  for (const [changed, expected] of [
    [{}, 'accepted'],
    [{ nodeName: 'n2' }, 'which is not the requesting node'],
    [{ nodeUID: 'x' }, 'inconsistent with the running node'],
    [{ podName: 'missing' }, 'while retrieving pod'],
    [{ podName: 'other', podUID: otherUid }, 'is not running on node "n1"'],
    [{ podName: 'other' }, 'is not running on node "n1"'],
    [{ podUID: 'x' }, 'differs from running pod'],
    [{ podName: 'mirror', podUID: mirrorUid }, 'is a mirror pod'],
    [{ serviceAccountName: 'stronger', serviceAccountUID: strongerUid }, 'contains serviceAccountName'],
    [{ serviceAccountUID: strongerUid }, 'differs from the running service account'],
    [{ signerName: 'example.com/other' }, 'does not mount a podCertificate projected volume'],
  ])
    t.match(await ask(changed), expected);
  t.match(await ask({}, { finalizers: ['example.com/a'] }), 'not allowed to modify finalizers');

  const verbs = ['request-serviceaccounts-podcertificate-signer'];
  await grantRole(admin, 'other', [{ apiGroups, resources: ['example.com:other'], verbs }], 'system:node:n1');
  t.equal(await ask({ signerName: 'example.com/other' }), 'accepted');
});

t.test('a node reads only its own requests, and changes none', async (t) => {
  await node.create(requests, request('mine'));
  await admin.create(requests, request('theirs', { nodeName: 'n2' }));
  const codes = [
    await node.get(`${requests}/mine`),
    await node.get(`${requests}?fieldSelector=spec.nodeName%3Dn1`),
    await node.get(`${requests}/theirs`),
    await node.get(`${requests}?fieldSelector=spec.nodeName%3Dn2`),
    await node.get(requests),
    await node.merge(`${requests}/mine`, { metadata: { labels: { a: 'b' } } }),
  ].map(({ code }) => code);
  t.same(codes, [200, 200, 403, 403, 403, 403]);
});
