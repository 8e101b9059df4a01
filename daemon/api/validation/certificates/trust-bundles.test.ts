import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { pemOf } from '../../../apimachinery/testing/certificate-requests.ts';
import { certificateFor, newAnchor } from '../../../apimachinery/testing/pod-certificates.ts';
import { serveApi } from '../../testing/serve-api.ts';
import { grantRole } from '../../testing/set-up.ts';

const { http: admin, connectAs } = await serveApi(t);
const bundles = '/apis/certificates.k8s.io/v1/clustertrustbundles';
const [anchor, other] = [newAnchor(), newAnchor()];
const signerName = 'example.com/ca';
const bundle = (name, spec = {}) => ({ metadata: { name }, spec: { trustBundle: anchor, ...spec } });
const told = ({ code, body }) => (code < 300 ? 'accepted' : `${code} ${body.message}`);

t.test('a bundle has distinct CAs, and is named after its signer', async (t) => {
  const leaf = certificateFor(generateKeyPairSync('ed25519').publicKey, 0, 0);
  const holding = (trustBundle) => bundle('a', { trustBundle });
  for (const [object, expected] of [
    [holding(`a comment\n${anchor}\n${other.replaceAll('\n', '\r\n')}`), 'accepted'],
    [holding('text'), 'at least one trust anchor must be provided'],
    [{ metadata: { name: 'a' } }, 'at least one trust anchor must be provided'],
    [holding(anchor + leaf), 'entry 1 does not have the CA bit set'],
    [holding(pemOf(Buffer.from('x'), 'PRIVATE KEY')), '"<value omitted>": entry 0 has bad block type: PRIVATE KEY'],
    [holding(pemOf(Buffer.from(anchor), 'CERTIFICATE')), 'entry 0 does not parse as X.509'],
    [holding(anchor.replace('\n', '\nA: b\n\n')), 'entry 0 has PEM block headers'],
    [holding(anchor + other + anchor), 'duplicate trust anchor (indices [0 2])'],
    [holding(anchor + ' '.repeat(1 << 20)), 'may not be more than 1048576 bytes'],
    [bundle('example.com:ca:1', { signerName }), 'accepted'],
    [{ ...bundle('', { signerName }), metadata: { generateName: 'example.com:ca:x-' } }, 'accepted'],
    [bundle('example.com:ca:1'), 'without signer name must not have ":" in its name'],
    [bundle('a', { signerName }), 'must be named with prefix example.com:ca:'],
    [bundle('example.com:ca:b:c', { signerName }), 'a lowercase RFC 1123 subdomain'],
    [bundle('a:b:c', { signerName: 'a/b' }), 'should be a domain with at least two segments'],
  ])
    t.match(told(await admin.post(`${bundles}?dryRun=All`, object)), expected);
});

t.test("only who may attest writes a signer's bundles, and every service account reads them", async (t) => {
  const apiGroups = ['certificates.k8s.io'];
  await grantRole(admin, 'bundles', [{ apiGroups, resources: ['clustertrustbundles'], verbs: ['*'] }], 'jane');
  const jane = connectAs('jane');
  const path = `${bundles}/example.com:ca:1`;
  const refused = /^403 .*not permitted to attest for signerName "example.com\/ca"/;
  t.equal(told(await jane.post(bundles, bundle('unsigned'))), 'accepted');
  t.match(told(await jane.post(bundles, bundle('example.com:ca:1', { signerName }))), refused);

  await admin.create(bundles, bundle('example.com:ca:1', { signerName }));
  t.match(told(await jane.merge(path, { spec: { trustBundle: other } })), refused);
  t.match(told(await jane.merge(path, { metadata: { labels: { live: 'true' } } })), refused);
  t.match(told(await jane.merge(path, { spec: { signerName: null } })), 'field is immutable');
  t.equal(told(await jane.merge(path, { metadata: { finalizers: ['example.com/a'] } })), 'accepted');

  const attest = { apiGroups, resources: ['signers'], verbs: ['attest'], resourceNames: ['example.com/*'] };
  await grantRole(admin, 'attest', [attest], 'jane');
  t.equal((await jane.merge(path, { spec: { trustBundle: other } })).body.metadata.generation, 2);

  const account = connectAs('system:serviceaccount:default:a', ['system:serviceaccounts']);
  const { items } = (await account.get(`${bundles}?fieldSelector=spec.signerName%3D${signerName}`)).body;
  t.match(items, [{ metadata: { name: 'example.com:ca:1' } }]);
  t.equal((await account.post(bundles, bundle('b'))).code, 403);
});

t.test("a pod's projections are validated", async (t) => {
  await admin.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const trust = (more) => ({ clusterTrustBundle: { path: 'ca', ...more } });
  const certificate = (more) => ({ podCertificate: { signerName, keyType: 'ED25519', keyPath: 'key', ...more } });
  for (const [sources, expected] of [
    [[trust({ name: 'example.com:ca:1' }), certificate({ userAnnotations: { 'spiffe/path': '/a' } })], 'accepted'],
    [[trust({ signerName, labelSelector: {} }), certificate({ maxExpirationSeconds: 7862400 })], 'accepted'],
    [[trust({})], 'either name or signerName must be specified'],
    [[trust({ name: 'a', signerName })], 'only one of name and signerName may be used'],
    [[trust({ name: 'a/b' })], 'not a valid clustertrustbundlename'],
    [[trust({ name: 'a', labelSelector: {} })], 'labelSelector must be unset if name is specified'],
    [[trust({ signerName, labelSelector: { matchLabels: { a: '!' } } })], 'labelSelector.matchLabels'],
    [[trust({ name: 'a', path: '' })], 'clusterTrustBundle.path: Required value'],
    [[trust({ name: 'a', path: '../a' })], "must not contain '..'"],
    [[trust({ name: 'a', user: -1 })], 'clusterTrustBundle.user: Invalid value'],
    [[trust({ name: 'a', path: 'key' }), certificate({})], 'conflicting duplicate paths'],
    [[certificate({ keyPath: '' })], 'specify at least one of credentialBundlePath'],
    [[certificate({ certificateChainPath: '..data' })], "must not start with '..'"],
    [[certificate({ user: -1 })], 'podCertificate.user: Invalid value'],
    [[certificate({ keyType: 'RSA2048' })], 'Unsupported value: "RSA2048"'],
    [[certificate({ signerName: '' })], 'signerName: Required value'],
    [[certificate({ userAnnotations: { a: 'b' } })], 'must be a domain-prefixed key'],
    [[certificate({ maxExpirationSeconds: 3599 })], 'if provided, maxExpirationSeconds must be >= 3600'],
    [[certificate({ maxExpirationSeconds: 7862401 })], 'if provided, maxExpirationSeconds must be <= 7862400'],
    [[certificate({ signerName: 'kubernetes.io/a', maxExpirationSeconds: 86401 })], 'must be <= 86400'],
  ]) {
    const spec = { containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', projected: { sources } }] };
    const answer = await admin.post('/api/v1/namespaces/default/pods?dryRun=All', { metadata: { name: 'p' }, spec });
    t.match(told(answer), expected);
    if (expected === 'accepted') t.same(answer.body.spec.volumes[0].projected.sources, sources);
  }
});
