import t from 'tap';
import { serveApi } from './testing/serve-api.ts';

async function start(k3sNames: boolean) {
  const { server, http, connect } = await serveApi(t, {
    settings: { k3sNames, access: { anonymous: false }, disableAdmissionPlugins: ['ServiceAccount'] },
  });
  return Object.assign(http, { nobody: connect(null), ca: server.ca });
}

const [on, off] = await Promise.all([start(true), start(false)]);
const system = '/api/v1/namespaces/kube-system';
const createPod = (http, spec: object, image = 'app') =>
  http.post(`${system}/pods`, {
    metadata: { generateName: 'p' },
    spec: { containers: [{ name: 'c', image }], ...spec },
  });

t.test("selectors of nodes take k3s's role labels and kubeadm's", async (t) => {
  const role = 'node-role.kubernetes.io/';
  const all = {
    agent: { 'balsa.io/k3s-roles': '' },
    marked: { [`${role}control-plane`]: '', 'balsa.io/k3s-roles': '' },
    plain: { [`${role}control-plane`]: '' },
  };
  for (const [name, labels] of Object.entries(all)) await on.post('/api/v1/nodes', { metadata: { name, labels } });
  for (const [selector, expected] of Object.entries({
    [`${role}control-plane=`]: 'marked,plain',
    [`${role}control-plane=true`]: 'marked',
    [`${role}master=true,${role}etcd`]: 'marked',
    [`${role}master=false`]: '',
    [`${role}control-plane!=true`]: 'agent,plain',
    [`!${role}master,balsa.io/k3s-roles`]: 'agent',
  })) {
    const { body } = await on.get(`/api/v1/nodes?labelSelector=${encodeURIComponent(selector)}`);
    t.equal(body.items.map(({ metadata }) => metadata.name).join(), expected, selector);
  }
});

t.test("k3s's RuntimeClasses are implied, and one of the same name counts instead", async (t) => {
  t.equal((await createPod(on, { runtimeClassName: 'nvidia' })).code, 201);
  t.match((await createPod(on, { runtimeClassName: 'gvisor' })).body.message, /"gvisor" not found$/);
  t.match((await createPod(off, { runtimeClassName: 'nvidia' })).body.message, /not found.*k3s-names=true/);
  const scheduling = { nodeSelector: { gpu: 'yes' } };
  await on.post('/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: 'nvidia' }, handler: 'nvidia', scheduling });
  t.match((await createPod(on, { runtimeClassName: 'nvidia' })).body.spec, scheduling);
});

t.test("the class local-path takes k3s's provisioner only where Balsa stands in for it", async (t) => {
  const change = (http, provisioner: string) =>
    http.merge('/apis/storage.k8s.io/v1/storageclasses/local-path', { provisioner });
  t.equal((await change(on, 'example.com/disk')).code, 422);
  t.equal((await change(on, 'rancher.io/local-path')).body.provisioner, 'rancher.io/local-path');
  t.match((await change(off, 'rancher.io/local-path')).body.message, /k3s-names=true/);
});

t.test("who looks for k3s's workloads is told Balsa's way", async (t) => {
  const missing = async (namespace: string) =>
    (await on.get(`/apis/apps/v1/namespaces/${namespace}/deployments/coredns`)).body;
  t.match(await missing('kube-system'), { reason: 'NotFound', message: /"coredns" not found\. .*balsactl status/ });
  t.equal((await missing('default')).message, 'deployments.apps "coredns" not found');
  t.match((await on.get(`${system}/pods?labelSelector=k8s-app%3Dkube-dns`)).headers.warning, /has no pods/);
  t.match((await createPod(on, {}, 'rancher/k3s-upgrade:v1.34.1-k3s1')).body.message, /delete its Plan/);

  const spec = { selector: { 'k8s-app': 'kube-dns' }, ports: [{ port: 53 }] };
  const exposeDns = () => on.post(`${system}/services?dryRun=All`, { metadata: { name: 'lan-dns' }, spec });
  t.notOk((await exposeDns()).headers.warning, 'CoreDNS may be what runs');
  const labels = { 'service.kubernetes.io/service-proxy-name': 'balsa-dns' };
  await on.post(`${system}/services`, { metadata: { name: 'kube-dns', labels }, spec: { ports: [{ port: 53 }] } });
  t.match((await exposeDns()).headers.warning, /--disable dns/);
});

t.test('/ping and /cacerts need no login, and open nothing else', async (t) => {
  t.has(await on.nobody.get('/ping?x=1'), { code: 200, text: 'pong' });
  t.has(await on.nobody.get('/cacerts', { authorization: 'Bearer stale' }), { code: 200, text: on.ca });
  // HAProxy checks with OPTIONS by default.
  for (const method of ['HEAD', 'OPTIONS']) t.equal((await on.nobody.send(method, '/ping')).code, 200, method);
  for (const path of ['/ping/x', '/pings', '/readyz']) t.equal((await on.nobody.get(path)).code, 401, path);
  t.equal((await off.nobody.get('/ping')).code, 401);
});

t.test('a token for the audience k3s is accepted', async (t) => {
  const codeWith = async (http, audience: string) => {
    await http.post(`${system}/serviceaccounts`, { metadata: { name: 'probe' } });
    const { body } = await http.post(`${system}/serviceaccounts/probe/token`, { spec: { audiences: [audience] } });
    return (await http.nobody.get('/api', { authorization: `Bearer ${body.status.token}` })).code;
  };
  t.same([await codeWith(on, 'k3s'), await codeWith(on, 'vault'), await codeWith(off, 'k3s')], [200, 401, 401]);
});
