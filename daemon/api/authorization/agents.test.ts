import t from 'tap';
import { agentSubjects } from '../../apimachinery/balsa/agent-identity.ts';
import { networkViewType } from '../../apimachinery/network-view/frames.ts';
import { clusterrolebindings, configmaps, pods, roles, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { until } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { certificate, newCa, servingCertificate } from '../testing/certificates.ts';
import type { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';

const marker = 'marker-of-shop';
const namespace = 'default';
const authority = newCa('test');
const history = { directory: t.testdir(), retentionMs: 3_600_000, maxBytes: '16Mi' };
const removed = new Set<string>();
const listeners = new Set<() => void>();
const tls = {
  ...servingCertificate(authority, 'IP:127.0.0.1'),
  clientCa: authority.cert,
  isRevoked: ({ node }) => removed.has(node),
  renewals: (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  },
};
const served = await serveApi(t, { authority, settings: { history, tls } });
const admin = served.client;

function connect({ name, groups }, unit?: string): TestingHttp {
  const subject = `${unit ? `/OU=${unit}` : ''}${groups.map((group) => `/O=${group}`).join('')}/CN=${name}`;
  return served.connect(certificate(subject, ['extendedKeyUsage=clientAuth'], authority));
}

const components = Object.fromEntries(
  Object.entries(agentSubjects).map(([name, subject]) => [name, connect(subject, 'agent')]),
);
const kubelet = connect({ name: 'system:node:agent', groups: ['system:nodes'] }, 'agent');
const network = components['balsa-network']!;
const all = Object.entries({ ...components, kubelet });

const createPod = (name: string, spec: object = { nodeName: 'other' }) =>
  admin.create(pods, {
    metadata: { namespace, name, labels: { app: 'db' }, annotations: { note: marker } },
    spec: {
      automountServiceAccountToken: false,
      containers: [
        {
          name: marker,
          image: marker,
          command: [marker],
          env: [{ name: 'PASSWORD', value: marker }],
          ports: [{ name: 'sql', containerPort: 5432 }],
        },
      ],
      ...spec,
    },
  });
await admin.create(serviceaccounts, { metadata: { namespace, name: 'default' } });
await createPod('db');
await createPod('unscheduled', {});
const db = '/api/v1/namespaces/default/pods/db';

t.test("an agent's certificates are users of its node, and others with those names keep their roles", async (t) => {
  const userOf = async (http: TestingHttp) =>
    (await http.post('/apis/authentication.k8s.io/v1/selfsubjectreviews', {})).body.status.userInfo;
  for (const [name, http] of Object.entries(components)) {
    const { username, groups } = await userOf(http);
    t.strictSame(
      [username, groups],
      [`system:balsa-agent:agent:${name}`, ['system:balsa-agents', 'system:authenticated']],
    );
  }
  t.match((await connect(agentSubjects.coredns).get('/api/v1/pods')).text, marker, 'CoreDNS');
  const proxy = connect({ name: 'system:kube-proxy', groups: ['system:node-proxier'] }, 'operations');
  t.equal((await userOf(proxy)).username, 'system:kube-proxy');
});

t.test("no form of request shows another node's pod", async (t) => {
  const paths = [
    '/api/v1/pods',
    '/api/v1/pods?resourceVersion=0',
    '/api/v1/pods?resourceVersion=0&limit=1&pretty=true&includeObject=Object',
    '/api/v1/pods?labelSelector=app',
    '/api/v1/namespaces/default/pods',
    db,
    `${db}/status`,
    `${db}?history=true`,
  ];
  const accepts = [
    'application/json',
    'application/yaml',
    'application/vnd.kubernetes.protobuf',
    'application/json;as=Table;g=meta.k8s.io;v=v1',
    'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1',
    `${networkViewType}, application/json`,
  ];
  const leaks: string[] = [];
  for (const [name, http] of all)
    for (const path of paths)
      for (const accept of accepts) {
        const { code, text } = await http.get(path, { accept });
        if (code >= 500 || text.includes(marker)) leaks.push(`${name} ${path} ${accept}: ${code}`);
      }
  t.strictSame(leaks, []);
  t.equal((await network.get('/api/v1/pods?fieldSelector=spec.serviceAccountName=default')).code, 403);
  for (const value of [marker, 'a wrong guess']) {
    const guess = [{ op: 'test', path: '/spec/containers/0/env/0/value', value }];
    t.equal(
      (await kubelet.patch(`${db}/status`, 'json-patch+json', guess)).code,
      403,
      `a patch that tests for ${value}`,
    );
  }
});

t.test('an agent gets pods only in the frames of the network view', async (t) => {
  for (const query of ['', '?resourceVersion=0', '?watch=true', '?watch=true&resourceVersion=1'])
    t.equal((await network.get(`/api/v1/pods${query}`)).code, 406, query);
  t.equal((await network.get('/api/v1/pods?resourceVersion=0', { accept: networkViewType })).code, 200);
});

t.test('an agent reads no history of the objects that it may get', async (t) => {
  await admin.create(configmaps, { metadata: { namespace: 'kube-system', name: 'coredns-custom' } });
  const path = '/api/v1/namespaces/kube-system/configmaps/coredns-custom';
  t.equal((await components['coredns']!.get(path)).code, 200);
  t.match((await components['coredns']!.get(`${path}?history=true`)).body, {
    code: 403,
    message: /may not read history/,
  });
  t.equal((await components['coredns']!.get(path.replace('kube-system', namespace))).code, 403, 'another namespace');
});

t.test("the roles of a certificate's subject do not apply to an agent", async (t) => {
  await admin.create(clusterrolebindings, {
    metadata: { name: 'permissive' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [
      { kind: 'Group', name: 'system:serviceaccounts' },
      { kind: 'User', name: 'system:kube-proxy' },
    ],
  });
  const service = { metadata: { name: 'chosen' }, spec: { ports: [{ port: 443 }] } };
  const create = async (http: TestingHttp) =>
    (await http.post('/api/v1/namespaces/kube-system/services?dryRun=All', service)).code;
  const user = connect(agentSubjects.coredns);
  await until(async () => (await create(user)) === 201);
  for (const [name, http] of all) t.equal(await create(http), 403, name);
});

t.test("a removed node's watches end, also with a certificate from a CertificateSigningRequest", async (t) => {
  const http = connect({ name: 'system:node:other', groups: ['system:nodes'] });
  const watch = http.watch('/api/v1/namespaces/default/pods?watch=true&fieldSelector=metadata.name=db');
  t.equal((await watch.next()).value.type, 'ADDED');
  removed.add('other');
  for (const listener of listeners) listener();
  await admin.patch(pods, { namespace, name: 'db' }, { metadata: { labels: { app: 'new' } } }, { type: 'merge' });
  await t.rejects(watch.next(), /other side closed|ECONNRESET/);
  t.equal((await http.get(db)).code, 401);
  t.equal((await network.get('/api/v1/namespaces')).code, 200, 'another node');
});

t.test("a server takes the right to create Services out of an earlier release's role", async (t) => {
  const store = new MemoryStore();
  const key = { namespace: 'kube-system', name: 'system:coredns' };
  const rule = (resource: string) => ({ verbs: ['create'], apiGroups: [''], resources: [resource] });
  const earlier = await serveApi(t, { store, authority });
  const { rules } = await earlier.client.get(roles, key);
  const stored = { rules: [rule('services'), ...rules, rule('events')] };
  await earlier.client.patch(roles, key, stored, { type: 'merge' });
  await earlier.stop();
  const upgraded = await serveApi(t, { store, authority });
  t.same((await upgraded.client.get(roles, key)).rules, [...rules, rule('events')]);
});
