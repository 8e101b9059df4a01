import { createServer } from 'node:https';
import { pino } from 'pino';
import t from 'tap';
import { podMetricsResource } from '../../controllers/autoscaling/pod-metrics.ts';
import { listenDuring } from '../testing/backends.ts';
import { serveApi } from '../testing/serve-api.ts';
import { kubeletAt } from '../testing/set-up.ts';
import { NodeUsage, type StatsSummary } from './usage.ts';

const use = (millicores: number | undefined, mebibytes: number) => ({
  cpu: millicores === undefined ? {} : { usageNanoCores: millicores * 1e6 },
  memory: { workingSetBytes: mebibytes * 1024 ** 2 },
});
const summary = (millicores: number | undefined): StatsSummary => ({
  node: use(millicores, 900),
  pods: [
    {
      podRef: { namespace: 'default', name: 'web' },
      containers: [
        { name: 'main', ...use(millicores, 32) },
        { name: 'side', ...use(5, 1) },
      ],
    },
  ],
});

t.test('a node is looked at twice the first time, and not again for who asks soon after', async (t) => {
  const looks: string[] = [];
  const waits: number[] = [];
  const read = async (node: string) => {
    looks.push(node);
    if (node === 'gone') throw new Error('connection refused');
    return summary(looks.filter((one) => one === node).length === 1 ? undefined : 250);
  };
  const usage = new NodeUsage(read, pino({ level: 'silent' }), (async (millis: number) => waits.push(millis)) as never);
  const [first, second] = await Promise.all([usage.of(['a', 'gone']), usage.of(['a'])]);
  t.same([...first.keys()], ['a']);
  t.equal(first.get('a')?.summary.node.cpu.usageNanoCores, 250e6);
  t.equal(second.get('a'), first.get('a'));
  t.same(looks, ['a', 'gone', 'a']);
  t.same(waits, [1000]);
});

t.test('a new pod does not shorten the window of the other pods on its node', async (t) => {
  const withNewPod = ({ node, pods }, millicores) => ({
    node,
    pods: [...pods, { podRef: { namespace: 'default', name: 'new' }, containers: [use(millicores, 1)] }],
  });
  const answers = [summary(undefined), summary(1), withNewPod(summary(250), undefined), withNewPod(summary(0), 40)];
  const usage = new NodeUsage(
    async () => answers.shift(),
    pino({ level: 'silent' }),
    async () => {},
  );
  let now = 0;
  t.capture(performance, 'now', () => now);
  await usage.of(['a']);
  now = 15_000;
  const measured = (await usage.of(['a'])).get('a');
  t.same(
    measured.summary.pods.map(({ containers }) => containers[0].cpu.usageNanoCores),
    [250e6, 40e6],
  );
  t.equal(measured.windowMs, 15_000);
});

t.test('metrics.k8s.io is served from what kubelets measure', async (t) => {
  const { server, http } = await serveApi(t);
  const kubelet = createServer(server.kubeletCertificate('n1', '127.0.0.1'), (_, response) =>
    response.end(JSON.stringify(summary(250))),
  );
  const status = kubeletAt('127.0.0.1', await listenDuring(t, kubelet));
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  await http.post('/api/v1/nodes', { metadata: { name: 'n1', labels: { zone: 'a' } }, status });
  for (const name of ['web', 'new']) {
    const spec = { nodeName: 'n1', containers: [{ name: 'main', image: 'i' }] };
    await http.post('/api/v1/namespaces/default/pods', { metadata: { name, labels: { app: name } }, spec });
  }

  const api = '/apis/metrics.k8s.io/v1beta1';
  t.match((await http.get(api)).body, {
    groupVersion: 'metrics.k8s.io/v1beta1',
    resources: [
      { name: 'nodes', namespaced: false, kind: 'NodeMetrics', verbs: ['get', 'list'] },
      { name: 'pods', namespaced: true, kind: 'PodMetrics', verbs: ['get', 'list'] },
    ],
  });
  const nodes = await http.get(`${api}/nodes?labelSelector=zone%3Da`);
  t.match(nodes.body, {
    kind: 'NodeMetricsList',
    apiVersion: 'metrics.k8s.io/v1beta1',
    items: [{ metadata: { name: 'n1' }, usage: { cpu: '250m', memory: '900Mi' }, window: /s$/ }],
  });
  t.same((await http.get(`${api}/nodes?labelSelector=zone%3Db`)).body.items, []);
  // Of a pod that nobody has measured yet nothing is said.
  const pods = (await http.get(`${api}/namespaces/default/pods`)).body.items;
  t.match(pods, [{ metadata: { name: 'web', namespace: 'default', labels: { app: 'web' } } }]);
  t.equal(pods.length, 1);
  t.match(pods[0].containers, [{ name: 'main', usage: { cpu: '250m', memory: '32Mi' } }, { name: 'side' }]);
  const missing = await http.get(`${api}/namespaces/default/pods/new`);
  t.match([missing.code, missing.body.message], [404, 'podmetrics.metrics.k8s.io "default/new" not found']);

  t.match((await http.get('/apis/metrics.k8s.io')).body, { preferredVersion: { version: 'v1' } });
  const stable = (await http.get('/apis/metrics.k8s.io/v1/namespaces/default/pods/web')).body;
  t.match(stable, { kind: 'PodMetrics', apiVersion: 'metrics.k8s.io/v1', containers: pods[0].containers });

  const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';
  const table = (await http.get(`${api}/namespaces/default/pods`, { accept })).body;
  t.same(table.rows[0].cells.slice(0, 3), ['web', '255m', '33Mi']);

  const autoscaler = server.api.clientFor({ name: 'hpa', groups: ['system:masters'] });
  const seen = await autoscaler.list(podMetricsResource, { namespace: 'default', labelSelector: 'app=web' });
  t.match(seen.items, [{ containers: [{ usage: { cpu: '250m' } }, { usage: { cpu: String } }] }]);
});
