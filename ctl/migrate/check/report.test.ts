import t from 'tap';
import { fatesOf } from '../fates.ts';
import { crd, exportOf, fromAddon, fromRelease, object, ownedBy } from '../testing/old-cluster.ts';
import { formatReport } from './check.ts';
import { describeObject } from './finding.ts';
import { reportOf } from './report.ts';

const reportOn = (objects, version?) => reportOf({ exported: exportOf(objects, version), unread: [] });
const fatesByName = (objects) =>
  Object.fromEntries(fatesOf(exportOf(objects)).objects.map(({ object, fate }) => [describeObject(object), fate.is]));
const deployment = (key, spec = {}, metadata = {}) =>
  object('apps/v1', 'Deployment', key, { metadata, spec: { template: { spec: { containers: [], ...spec } } } });
const ingress = (annotations) =>
  object('networking.k8s.io/v1', 'Ingress', 'shop/web', { metadata: { annotations }, spec: {} });

const traefik = [
  object('helm.cattle.io/v1', 'HelmChart', 'kube-system/traefik', { metadata: fromAddon('traefik') }),
  deployment('kube-system/traefik', {}, fromRelease('traefik')),
  object('networking.k8s.io/v1', 'IngressClass', 'traefik', { metadata: fromRelease('traefik') }),
  object('v1', 'PersistentVolumeClaim', 'kube-system/traefik', { metadata: fromRelease('traefik') }),
  crd('middlewares.traefik.io', fromRelease('traefik-crd')),
  crd('httproutes.gateway.networking.k8s.io', fromRelease('traefik-crd')),
  object('gateway.networking.k8s.io/v1', 'HTTPRoute', 'shop/web'),
];

t.test("k3s's own objects are replaced with what they control, and users' objects move", async (t) => {
  const [coredns, web] = [
    deployment('kube-system/coredns', {}, fromAddon('coredns')),
    deployment('shop/web', {}, fromAddon('coredns')),
  ];
  const set = object('apps/v1', 'ReplicaSet', 'kube-system/coredns-1', { metadata: ownedBy(coredns) });
  const oldPod = (key, metadata = {}) => object('v1', 'Pod', key, { metadata, spec: { containers: [] } });
  const service = (key, selector?) => [
    object('v1', 'Service', key, { spec: { selector } }),
    object('v1', 'Endpoints', key),
  ];
  const objects = [
    coredns,
    web,
    set,
    oldPod('kube-system/dns', ownedBy(set)),
    oldPod('shop/web', ownedBy(web)),
    oldPod('shop/bare'),
  ];
  t.same(fatesByName([...objects, ...service('shop/web', { app: 'web' }), ...service('shop/nas')]), {
    'Deployment kube-system/coredns': 'replaced',
    'Deployment shop/web': 'moves',
    'ReplicaSet kube-system/coredns-1': 'replaced',
    'Pod kube-system/dns': 'replaced',
    'Pod shop/web': 'moves',
    'Pod shop/bare': 'moves',
    'Service shop/web': 'moves',
    'Service shop/nas': 'moves',
    'Endpoints shop/web': 'recreated',
    'Endpoints shop/nas': 'moves',
  });
});

t.test('the bundled Traefik moves only if objects need it', async (t) => {
  t.same(fatesByName([...traefik, ingress({ 'traefik.ingress.kubernetes.io/router.entrypoints': 'websecure' })]), {
    'HelmChart kube-system/traefik': 'replaced',
    'Deployment kube-system/traefik': 'replaced',
    'IngressClass traefik': 'replaced',
    'PersistentVolumeClaim kube-system/traefik': 'moves',
    'CustomResourceDefinition middlewares.traefik.io': 'replaced',
    'CustomResourceDefinition httproutes.gateway.networking.k8s.io': 'moves',
    'HTTPRoute shop/web': 'moves',
    'Ingress shop/web': 'moves',
  });
  for (const needing of [
    object('traefik.io/v1alpha1', 'Middleware', 'shop/auth'),
    object('helm.cattle.io/v1', 'HelmChartConfig', 'kube-system/traefik'),
    ingress({ 'traefik.ingress.kubernetes.io/router.middlewares': 'shop-auth@kubernetescrd' }),
  ]) {
    const report = reportOn([...traefik, needing]);
    t.same(
      [report.needingTraefik, report.replaced, report.ownParts, report.findings],
      [[describeObject(needing)], [], [], []],
    );
  }
});

t.test("a cluster's own network and Ingress controller turn the built-in ones off", async (t) => {
  const objects = [
    object('apps/v1', 'DaemonSet', 'kube-system/cilium'),
    object('networking.k8s.io/v1', 'IngressClass', 'nginx'),
  ];
  t.same(
    reportOn(objects).ownParts.map(({ part }) => part),
    ['network', 'ingress'],
  );
  const agent = object('apps/v1', 'DaemonSet', 'team/canal');
  const partsWith = (hostNetwork: boolean) =>
    reportOn([agent, object('v1', 'Pod', 'team/canal', { spec: { containers: [], hostNetwork } })]).ownParts;
  t.equal(partsWith(true).length, 1);
  t.equal(partsWith(false).length, 0, "a user's DaemonSet does not, by its name alone");
});

t.test('each finding names its objects and the way out', async (t) => {
  const hostPath = (path) => ({ hostPath: { path } });
  const volumes = [
    { iscsi: {} },
    hostPath('/srv/media'),
    hostPath('/var/lib/rancher/k3s/storage/x'),
    hostPath('/dev/dri'),
  ];
  const corefile =
    '.:53 {\n  forward . /etc/resolv.conf\n  import /etc/coredns/custom/*.override\n}\nhome.test:53 {\n  forward . 10.0.0.1\n}\n';
  const args = [
    'server',
    '--token',
    '********',
    '--vpn-auth',
    '********',
    '--datastore-endpoint',
    '********',
    '--embedded-registry',
    '--enable-pprof',
    '--tls-san',
    'a.test',
  ];
  const report = reportOn([
    deployment(
      'shop/web',
      { volumes, containers: [{ image: 'web\x1b[2J\n', imagePullPolicy: 'Never' }] },
      fromAddon('shop'),
    ),
    object('batch/v1', 'Job', 'shop/running', { status: { active: 1 } }),
    object('batch/v1', 'Job', 'shop/done', { status: { succeeded: 1 } }),
    object('policy/v1beta1', 'PodSecurityPolicy', 'restricted'),
    object('v1', 'ConfigMap', 'kube-system/coredns', { metadata: fromAddon('coredns'), data: { Corefile: corefile } }),
    ingress({ 'konghq.com/plugins': 'auth' }),
    object('v1', 'Node', 'old', { metadata: { annotations: { 'k3s.io/node-args': JSON.stringify(args) } } }),
  ]);
  t.match(Object.fromEntries(report.findings.map(({ id, subjects }) => [id, subjects.join(' | ')])), {
    'unserved-resource': /^podsecuritypolicies.policy$/,
    'closed-ingress': /konghq/,
    'edited-corefile': /^home.test:53 \| forward . 10.0.0.1$/,
    'refused-k3s-option': /^old: --vpn-auth: [^|]*$/,
    'ignored-k3s-option': /^(old: --(enable-pprof|datastore-endpoint): [^|]*(\| |$)){2}$/,
    'in-tree-volume': /^Deployment shop.web: iscsi$/,
    'distribution-path': /^Deployment shop.web: .var.lib.rancher.k3s.storage.x$/,
    'host-path': /^Deployment shop.web: .srv.media$/,
    'local-image': /shop.web/,
    'runs-again': /^Job shop.running$/,
    'manifests-directory': /^shop$/,
  });
  const text = formatReport(report);
  t.match(text, /Will not work:\n.*\n {4}podsecuritypolicies.policy\n {4}way out: /);
  t.match(text, 'web\\u001b[2J \n');
});

t.test("a workload that configures k3s's containerd is reported", async (t) => {
  const volumes = [{ hostPath: { path: '/var/lib/rancher/k3s/agent/etc/containerd' } }];
  const { findings } = reportOn([deployment('gpu/toolkit', { volumes }), deployment('shop/web')]);
  t.same(findings.find(({ id }) => id === 'gpu-operator')?.subjects, ['Deployment gpu/toolkit']);
});
