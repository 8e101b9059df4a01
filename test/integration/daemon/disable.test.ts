// Every built-in part gives way: to a CNI network that a DaemonSet installs, to the real kube-proxy, and to Traefik.
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { partNames } from '../../../daemon/config/parts.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { startKubeProxy } from '../../bench/common/kubernetes-node.ts';
import { startServer } from '../../bench/common/processes.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { claim, daemonSet, demoPod, object, service, shell } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { programOfAnyRelease } from '../../rigs/differential/programs.ts';
import { demoChart, helmDirectory } from '../helm/charts.ts';

requireRoot();
t.setTimeout(600_000);

const traefik = join(fetched.traefik(), 'bin/traefik');
process.env['PATH'] = `${helmDirectory}:${process.env['PATH']}`;
const node = createTestNode(t);
const { namespace } = node;
const [confDir, binDir] = [join(node.directory, 'net.d'), join(node.directory, 'cni-bin')];
node.configure(`--external-cni-conf-dir=${confDir}`, `--external-cni-bin-dir=${binDir}`);

/** The DaemonSet below needs the other two. */
const addOns = partNames.filter((part) => part !== 'controllers' && part !== 'scheduler');
const curl = (...args) => namespace.exec(['curl', '-sS', '--fail', '-m', '2', ...args]);
const ownObjects = ['ingressclass/balsa', 'storageclass/local-path', 'service/kube-dns'];
const present = async () => {
  const names = await node.kubectl(['get', '-n', 'kube-system', '--ignore-not-found', '-o', 'name', ...ownObjects]);
  return names.split('\n').filter(Boolean).length;
};
const tables = async () => (await namespace.exec(['nft', 'list', 'tables'])).match(/balsa\S*/g) ?? [];
const metrics = async () => (await node.tryKubectl(['get', '--raw', '/apis/metrics.k8s.io/v1beta1'])).code;

await t.test('with the parts on, Helm would find no APIService of metrics-server in its way', async (t) => {
  await node.start();
  await node.apply(object('networking.k8s.io/v1', 'NetworkPolicy', 'deny', { spec: { podSelector: {} } }));
  await eventually('the objects of the parts', async () => (await present()) === ownObjects.length);
  await eventually('their rules', async () => (await tables()).includes('balsa-proxy'));
  await eventually('the APIServices', () => node.kubectl(['get', 'apiservice', 'v1.apps']));
  t.notMatch(await node.kubectl(['get', 'apiservices']), /metrics\.k8s\.io/);
  t.equal(await metrics(), 0);
});

await t.test('a HelmChart in the manifests directory is installed, or fails in the status', async (t) => {
  const manifest = (kind, name, spec) =>
    `---\n{apiVersion: helm.cattle.io/v1, kind: ${kind}, metadata: {name: ${name}}, spec: {${spec}}}\n`;
  writeFileSync(
    join(node.dataDir, 'manifests/charts.yaml'),
    manifest('HelmChart', 'demo', `chartContent: ${demoChart().toString('base64')}`) +
      manifest('HelmChartConfig', 'demo', 'values: {from: config}') +
      manifest('HelmChart', 'broken', 'chart: demo'),
  );
  await eventuallyMatches(t, () => node.kubectl(['get', 'helmcharts']), /demo +False +Deployed/);
  t.match(await node.kubectl(['get', 'configmap', 'demo', '-oyaml']), '"from":"config"');
  t.match(await node.balsactl('status'), { code: 1, stdout: /helm\/default\/broken +unhealthy.*set spec.repo/ });
  await node.stop();
});

await t.test('--disable takes away their objects, rules and processes', async (t) => {
  node.configure(`--disable=${addOns}`);
  await node.start();
  await eventually('no objects of the parts', async () => (await present()) === 0);
  t.same(await tables(), []);
  t.notMatch(await namespace.exec(['ip', 'address']), /10\.96\.0\.10/);
  t.notMatch(await namespace.exec(['ss', '-lntu']), /:(53|80|10256) /);
  t.equal(await metrics(), 1);
  await node.kubectl(['delete', 'helmcharts', '--all']);
  t.match(await node.kubectl(['get', 'configmaps']), /demo/, 'a Helm release stays');
  t.ok(['ptp', 'host-local', 'loopback'].every((name) => existsSync(join(binDir, name))));
  t.same(readdirSync(confDir), []);
  await eventuallyMatches(t, () => node.kubectl(['get', 'nodes']), /NotReady/);
});

await t.test("the Node loses the conditions of Balsa's network", async (t) => {
  const conditions = [
    { type: 'PodNetworkDegraded', status: 'True', message: 'left behind' },
    { type: 'NetworkUnavailable', status: 'True', reason: 'WireGuardFailed', message: 'left behind' },
  ];
  const patch = ['--subresource=status', '-oyaml', '-p', JSON.stringify({ status: { conditions } })];
  t.match(await node.kubectl(['patch', 'node', node.name, ...patch]), 'left behind');
  await node.stop();
  await node.start();
  await eventually(
    'they are gone',
    async () => !(await node.kubectl(['get', 'nodes', '-oyaml'])).includes('left behind'),
  );
});

await t.test('a DaemonSet installs the network', async (t) => {
  const ipam = { type: 'host-local', subnet: '10.88.0.0/24', dataDir: join(node.directory, 'ipam') };
  const routed = { ...ipam, routes: [{ dst: '0.0.0.0/0' }] };
  const network = { cniVersion: '1.0.0', name: 'other', plugins: [{ type: 'ptp', ipam: routed }] };
  const install = 'echo "$CONFIG" > /conf/new && mv /conf/new /conf/10-other.conflist && exec sleep 3600';
  const env = [{ name: 'CONFIG', value: JSON.stringify(network) }];
  await node.apply(
    daemonSet('cni', {
      hostNetwork: true,
      tolerations: [{ operator: 'Exists' }],
      volumes: [{ name: 'conf', hostPath: { path: confDir } }],
      ...shell(install, { env, volumeMounts: [{ name: 'conf', mountPath: '/conf' }] }),
    }),
    demoPod('web', shell('mkdir /www && echo served > /www/index.html && exec httpd -f -p 8080 -h /www')),
    service('web', { type: 'LoadBalancer', clusterIP: '10.96.0.10', ports: [{ port: 8000, targetPort: 8080 }] }),
  );
  await eventuallyMatches(t, () => node.kubectl(['get', 'pod', 'web', '-o', 'wide']), /Running.* 10\.88\.0\./);
});

await t.test('kube-proxy serves Services, also at the address that the DNS had', async (t) => {
  await t.rejects(curl('http://10.96.0.10:8000'), /curl: \((7|28)\)/);
  const proxy = await startKubeProxy(node, node, {}, programOfAnyRelease('kube-proxy'));
  t.teardown(() => proxy.stop());
  await eventuallyMatches(t, () => curl('http://10.96.0.10:8000'), /served/);
  t.match(await node.kubectl(['get', 'service', 'web']), /<pending>/, 'left to another load balancer');
});

await t.test('Traefik serves Ingresses on port 80', async (t) => {
  await node.kubectl(['create', 'ingress', 'web', '--rule=web.example/*=web:8000']);
  const command = ['env', `KUBECONFIG=${node.kubeconfig}`, traefik, '--providers.kubernetesingress'];
  const quiet = ['--global.checknewversion=false', '--global.sendanonymoususage=false'];
  const server = await startServer(
    ...namespace.enter([...command, ...quiet, '--entrypoints.web.address=:80']),
    node.directory,
    'traefik',
  );
  t.teardown(() => server.stop());
  await eventuallyMatches(t, () => curl('-H', 'host: web.example', `http://${namespace.address}`), /served/);
});

await t.test('a class that still names local-path gets no volume, and its claim says why', async (t) => {
  const storageClass = object('storage.k8s.io/v1', 'StorageClass', 'mine', { provisioner: 'balsa.io/local-path' });
  await node.apply(storageClass, claim('data', { storageClassName: 'mine' }));
  await eventuallyMatches(t, () => node.kubectl(['describe', 'pvc', 'data']), /turned off by --disable/);
});
