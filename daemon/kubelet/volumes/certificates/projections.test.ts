import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { serveApi } from '../../../api/testing/serve-api.ts';
import { issued, newAnchor } from '../../../apimachinery/testing/pod-certificates.ts';
import {
  clustertrustbundles,
  events,
  podcertificaterequests,
  pods,
  serviceaccounts,
} from '../../../apimachinery/types/resources.ts';
import { soon } from '../../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../lib/testing/temporary-directory.ts';
import { HollowRuntime } from '../../hollow/hollow-runtime.ts';
import { startHollowKubelet } from '../../testing/hollow-node.ts';

const { server, client } = await serveApi(t);
const runtime = new HollowRuntime({ images: ['app:v1'] });
const options = {
  client: server.api.clientFor({ name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] }),
  dataDir: temporaryDirectory(t),
};
let kubelet = await startHollowKubelet(runtime, options);
t.teardown(() => kubelet.stop());

const namespace = 'default';
const signerName = 'example.com/ca';
await client.create(serviceaccounts, { metadata: { namespace, name: 'default' }, automountServiceAccountToken: false });

const createPod = (name, sources) =>
  client.create(pods, {
    metadata: { namespace, name },
    spec: {
      nodeName: 'n1',
      containers: [{ name, image: 'app:v1', volumeMounts: [{ name: 'v', mountPath: '/tls' }] }],
      volumes: [{ name: 'v', projected: { sources } }],
    },
  });

/** Waits for the pod's container. */
async function filesOf(name) {
  const { config } = await soon(`the container ${name}`, () =>
    runtime.containers.values().find(({ config }) => config.metadata.name === name),
  );
  const { hostPath } = config.mounts.find(({ containerPath }) => containerPath === '/tls');
  return {
    text: (path) => readFileSync(join(hostPath, path), 'utf8'),
    status: (path) => statSync(join(hostPath, path)),
  };
}

const publish = (name, trustBundle, labels = {}) =>
  client.create(clustertrustbundles, {
    metadata: { name: `example.com:ca:${name}`, labels },
    spec: { signerName, trustBundle },
  });
const change = (name, patch) =>
  client.patch(clustertrustbundles, { name: `example.com:ca:${name}` }, patch, { type: 'merge' });

t.test('a pod waits for its trust bundles, and follows their changes', async (t) => {
  const [a, b, c] = [newAnchor(), newAnchor(), newAnchor()];
  await publish('2', `a comment\n${b}${a}`);
  await createPod('trusting', [
    { clusterTrustBundle: { name: 'example.com:ca:1', path: 'named', user: 1000 } },
    { clusterTrustBundle: { signerName, labelSelector: {}, path: 'all' } },
    {
      clusterTrustBundle: { signerName, labelSelector: { matchLabels: { live: 'yes' } }, path: 'live', optional: true },
    },
    { clusterTrustBundle: { signerName, path: 'none', optional: true } },
  ]);
  await soon('the event', async () =>
    (await client.list(events)).items.some(({ message }) => message.includes('"example.com:ca:1" not found')),
  );

  await publish('1', a, { live: 'yes' });
  const { text, status } = await filesOf('trusting');
  t.same(['named', 'all', 'live', 'none'].map(text), [a, a + b, a, '']);
  t.same([status('named').uid, status('named').mode & 0o777, status('all').mode & 0o777], [1000, 0o600, 0o644]);

  await change('1', { spec: { trustBundle: c } });
  await soon('the new anchor', () => text('named') === c && text('all') === c + b + a);
  await change('1', { metadata: { labels: null } });
  await soon('the end of the selection', () => text('live') === '');
  await client.delete(clustertrustbundles, { name: 'example.com:ca:2' });
  await soon('the deletion', () => text('all') === c);
});

t.test('a pod gets its certificate, and keeps it through a restart of the kubelet', async (t) => {
  const open = () =>
    soon('a request', async () =>
      (await client.list(podcertificaterequests)).items.find(({ status }) => !status.conditions),
    );
  const sign = async (request) => {
    const status = issued(request);
    await client.update(podcertificaterequests, { ...request, status }, { subresource: 'status' });
    return status.certificateChain;
  };
  await publish('3', newAnchor());
  const userAnnotations = { 'example.com/a': 'b' };
  const wanted = { signerName, keyType: 'ECDSAP256', maxExpirationSeconds: 3600, userAnnotations, user: 1000 };
  const { metadata } = await createPod('certified', [
    { podCertificate: { ...wanted, credentialBundlePath: 'both', keyPath: 'a/key', certificateChainPath: 'chain' } },
    { clusterTrustBundle: { name: 'example.com:ca:3', path: 'ca' } },
  ]);

  const request = await open();
  t.same(request.metadata.ownerReferences, [{ apiVersion: 'v1', kind: 'Pod', name: 'certified', uid: metadata.uid }]);
  t.match(request.spec, { maxExpirationSeconds: 3600, unverifiedUserAnnotations: userAnnotations });
  const chain = await sign(request);
  const { text, status } = await filesOf('certified');
  const key = text('a/key');
  t.match(key, /^-----BEGIN PRIVATE KEY-----\n/);
  t.ok(new X509Certificate(chain).checkPrivateKey(createPrivateKey(key)));
  t.same([text('chain'), text('both')], [chain, key + chain]);
  t.same([status('a/key').uid, status('a/key').mode & 0o777], [1000, 0o600]);

  await soon(
    'the start',
    async () => (await client.get(pods, { namespace, name: 'certified' })).status.phase === 'Running',
  );
  await kubelet.stop();
  kubelet = await startHollowKubelet(runtime, options);
  const renewal = await open();
  const anchor = newAnchor();
  await change('3', { spec: { trustBundle: anchor } });
  await soon('the other source', () => text('ca') === anchor);
  t.equal(text('both'), key + chain);

  const renewed = await sign(renewal);
  await soon('the new certificate', () => text('chain') === renewed);
  t.not(text('a/key'), key);
});
