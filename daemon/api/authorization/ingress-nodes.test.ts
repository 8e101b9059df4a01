import t from 'tap';
import { agentSubjects } from '../../apimachinery/balsa/agent-identity.ts';
import { ingressNodeLabel } from '../../apimachinery/balsa/ingress-nodes.ts';
import { ingressclasses, ingresses, nodes, secrets } from '../../apimachinery/types/resources.ts';
import { certificate, newCa } from '../testing/certificates.ts';
import type { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';

const authority = newCa('test');
const settings = { access: { onlyLabelledNodes: true } };
const { server, client: admin, connect } = await serveApi(t, { authority, settings });
const kubeletOf = (node: string) => server.api.clientFor({ name: `system:node:${node}`, groups: ['system:nodes'] });

function proxyOf(node: string): TestingHttp {
  const { name, groups } = agentSubjects['balsa-ingress'];
  const subject = `/OU=${node}${groups.map((group) => `/O=${group}`).join('')}/CN=${name}`;
  return connect(certificate(subject, ['extendedKeyUsage=clientAuth'], authority));
}

const [edge, worker] = [proxyOf('edge'), proxyOf('worker')];
const shop = { namespace: 'default', name: 'shop' };
const keyPath = '/api/v1/namespaces/default/secrets?fieldSelector=metadata.name=shop,type=kubernetes.io/tls';
const labelled = (value: string | null) => ({ metadata: { labels: { [ingressNodeLabel]: value } } });
const label = (name: string, value: string | null) => admin.patch(nodes, { name }, labelled(value), { type: 'merge' });
const setKey = (key: string) => admin.patch(secrets, shop, { data: { 'tls.key': btoa(key) } }, { type: 'merge' });
const codeFor = async (proxy: TestingHttp) => (await proxy.send('GET', keyPath)).code;

for (const name of ['edge', 'worker']) await kubeletOf(name).create(nodes, { metadata: { name }, spec: {} });
await admin.create(secrets, { metadata: shop, type: 'kubernetes.io/tls', data: { 'tls.crt': '', 'tls.key': '' } });
await admin.create(ingressclasses, { metadata: { name: 'balsa' }, spec: { controller: 'balsa.io/haproxy' } });
await admin.create(ingresses, {
  metadata: shop,
  spec: {
    ingressClassName: 'balsa',
    tls: [{ secretName: 'shop' }],
    defaultBackend: { service: { name: 'web', port: { number: 80 } } },
  },
});

await t.test('only a labelled node reads the key of an Ingress', async (t) => {
  await label('edge', 'true');
  await label('worker', 'false');
  t.equal(await codeFor(edge), 200);
  t.match(await worker.send('GET', keyPath), { code: 403, text: /the node lacks the label/ });
});

await t.test('an open watch gets no key after its node has lost the label', async (t) => {
  const watch = await edge.agent.request({ origin: server.api.url, method: 'GET', path: `${keyPath}&watch=1` });
  await setKey('while labelled');
  let received = '';
  let isLabelled = true;
  for await (const chunk of watch.body) {
    received += chunk;
    if (received.includes(btoa('afterwards'))) break;
    if (!isLabelled || !received.includes(btoa('while labelled'))) continue;

    isLabelled = false;
    await label('edge', null);
    await setKey('afterwards');
  }
  t.match(received, btoa('while labelled'));
  t.notMatch(received, btoa('afterwards'));
  t.match(received, /"ERROR".*the node lacks the label/);
});

await t.test('a kubelet cannot choose its node, or all nodes by deleting the last chosen one', async (t) => {
  for (const subresource of [undefined, 'status'])
    await t.rejects(
      kubeletOf('worker').patch(nodes, { name: 'worker' }, labelled('true'), { type: 'merge', subresource }),
      /not allowed to modify labels/,
    );

  await label('edge', 'true');
  await admin.delete(nodes, { name: 'edge' });
  t.same([await codeFor(edge), await codeFor(worker)], [403, 403]);

  const metadata = { name: 'edge', labels: { [ingressNodeLabel]: 'true' } };
  await t.rejects(kubeletOf('edge').create(nodes, { metadata, spec: {} }), /not allowed to set the following labels/);
  await kubeletOf('edge').create(nodes, { metadata: { name: 'edge' }, spec: {} });
  t.equal(await codeFor(edge), 403, 'a Node that registers again is not chosen');
});
