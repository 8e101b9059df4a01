// Clusters whose users have changed or replaced a part of their distribution.
import t from 'tap';
import { formatReport } from './check/check.ts';
import { describeObject } from './check/finding.ts';
import { reportOf } from './check/report.ts';
import { fatesOf } from './fates.ts';
import { Notes } from './import/notes.ts';
import { planObjects } from './import/plan.ts';
import { checkFixedSettings } from './import/settings.ts';
import { exportOf, fromAddon, fromRelease, object } from './testing/old-cluster.ts';

const movingOf = (exported) => fatesOf(exported).objects.filter(({ fate }) => fate.is === 'moves');
const namesMoving = (objects, version?) =>
  movingOf(exportOf(objects, version)).map((one) => describeObject(one.object));
const checked = (objects) => reportOf({ exported: exportOf(objects), unread: [] });
const subjectsOf = (objects) => Object.fromEntries(checked(objects).findings.map(({ id, subjects }) => [id, subjects]));

function imported(exported) {
  const input = { exported, moving: movingOf(exported), existing: new Map(), nodes: new Map(), notes: new Notes() };
  return planObjects({ ...input, skipped: new Set() }).map((one) => one.object);
}

const traefikChart = (addon) =>
  object('helm.cattle.io/v1', 'HelmChart', 'kube-system/traefik', { metadata: fromAddon(addon) });
const ingressClass = (name, metadata = {}) => object('networking.k8s.io/v1', 'IngressClass', name, { metadata });
const storageClass = (name, fields) => object('storage.k8s.io/v1', 'StorageClass', name, fields);
const rbacDefault = { labels: { 'kubernetes.io/bootstrapping': 'rbac-defaults' } };
const oldNode = object('v1', 'Node', 'old', { status: { addresses: [{ address: '192.0.2.1' }] } });

t.test("users' objects move although they have the marks or the names of the distribution's", async (t) => {
  const roles = ['system:node', 'view-secrets', 'system:inventory', 'system:coredns'].map((name) =>
    object('rbac.authorization.k8s.io/v1', 'ClusterRole', name, { metadata: rbacDefault }),
  );
  t.same(namesMoving(roles), [
    'ClusterRole view-secrets',
    'ClusterRole system:inventory',
    'ClusterRole system:coredns',
  ]);
  const annotations = {
    ...fromAddon('local-storage').annotations,
    'storageclass.kubernetes.io/is-default-class': 'true',
  };
  const packaged = (name, reclaimPolicy) => storageClass(name, { metadata: { annotations }, reclaimPolicy });
  t.same(namesMoving([packaged('local-path', 'Delete'), packaged('fast', 'Delete')]), ['StorageClass fast']);
  t.same(namesMoving([packaged('local-path', 'Retain')]), ['StorageClass local-path']);
  const coredns = (metadata) => [object('apps/v1', 'Deployment', 'kube-system/coredns', { metadata })];
  t.same(namesMoving(coredns({}), 'v1.34.0'), []);
  t.same(namesMoving(coredns(fromRelease('coredns')), 'v1.34.0'), ['Deployment kube-system/coredns']);
});

t.test("a user's own HelmChart traefik turns the built-in proxy off", async (t) => {
  const { ownParts } = checked([traefikChart('my-traefik'), ingressClass('traefik', fromRelease('traefik'))]);
  t.same(ownParts, [{ part: 'ingress', object: 'IngressClass traefik' }]);
});

t.test("k3s's Traefik moves if it has an address that is no node's", async (t) => {
  const needing = (ip) => {
    const fields = { metadata: fromRelease('traefik'), spec: {}, status: { loadBalancer: { ingress: [{ ip }] } } };
    const service = object('v1', 'Service', 'kube-system/traefik', fields);
    return checked([oldNode, traefikChart('traefik'), service]).needingTraefik;
  };
  t.same([needing('192.0.2.1'), needing('192.0.2.240')], [[], ['Service kube-system/traefik']]);
});

t.test("the Service of a user's own DNS may have the DNS address under any name", async (t) => {
  const service = object('v1', 'Service', 'kube-system/coredns', { spec: { clusterIP: '10.43.0.10' } });
  const exported = exportOf([service]);
  const ranges = { 'service-cidr': '10.43.0.0/16', 'cluster-dns': '10.43.0.10', 'cluster-domain': 'cluster.local' };
  const checkWith = (disable) => () => {
    const options = new Map(Object.entries({ ...ranges, disable }));
    checkFixedSettings(exported, fatesOf(exported), [service], options, new Notes());
  };
  t.throws(checkWith(''), /API or DNS uses/);
  t.doesNotThrow(checkWith('dns'));
});

t.test("MicroK8s's classes get Balsa's provisioner", async (t) => {
  const microk8s = object('v1', 'Node', 'old', { metadata: { labels: { 'microk8s.io/cluster': 'true' } } });
  const ssd = storageClass('ssd', { provisioner: 'microk8s.io/hostpath', parameters: { pvDir: '/mnt/ssd' } });
  const exported = exportOf([microk8s, ssd], 'v1.34.0');
  const [{ provisioner, parameters }] = imported(exported);
  t.same([provisioner, parameters], ['balsa.io/local-path', { path: '/mnt/ssd' }]);
});

t.test('a finished pod loses its ephemeral containers, with which no pod can be created', async (t) => {
  const fields = { spec: { ephemeralContainers: [{ name: 'debugger' }] }, status: { phase: 'Failed' } };
  t.same(imported(exportOf([object('v1', 'Pod', 'shop/debugged', fields)]))[0].spec, {});
});

t.test('check names the edits that stay behind, and the volumes that both clusters use', async (t) => {
  const data = {
    Corefile:
      '.:53 {\n  hosts /etc/coredns/NodeHosts {\n    192.0.2.9 nas.test\n    ttl 60\n  }\n  prometheus :9153\n  cache 30\n}\n',
    NodeHosts: '192.0.2.1 old\n192.0.2.8 git.test\n',
  };
  t.same(
    subjectsOf([
      oldNode,
      object('v1', 'ConfigMap', 'kube-system/coredns', { metadata: fromAddon('coredns'), data }),
      object('v1', 'PersistentVolume', 'nas', { spec: { nfs: {} } }),
    ]),
    {
      'edited-corefile': ['192.0.2.9 nas.test', '192.0.2.8 git.test'],
      'shared-volume': ['PersistentVolume nas'],
    },
  );
});

t.test("check says nothing of another controller's Ingress, and gives the flag for another network", async (t) => {
  const metadata = { annotations: { 'konghq.com/plugins': 'auth' } };
  const guarded = object('networking.k8s.io/v1', 'Ingress', 'shop/web', {
    metadata,
    spec: { ingressClassName: 'kong' },
  });
  t.same(subjectsOf([traefikChart('traefik'), ingressClass('kong'), guarded]), {});
  const report = checked([
    object('apps/v1', 'DaemonSet', 'kube-flannel/kube-flannel-ds'),
    object('v1', 'Pod', 'kube-flannel/kube-flannel-ds-a', { spec: { hostNetwork: true, containers: [] } }),
  ]);
  t.match(formatReport(report), /first server needs:\n.* --disable network\n/);
});

t.test(
  "Kubernetes 1.37: its own trust bundle and pods' requests stay behind, and a newer kind or field is named",
  async (t) => {
    const bundle = (name) => object('certificates.k8s.io/v1', 'ClusterTrustBundle', name);
    const request = object('certificates.k8s.io/v1', 'PodCertificateRequest', 'shop/req-1');
    t.same(namesMoving([bundle('kubernetes.io:kube-apiserver-serving:25a1'), bundle('example.com:ca:1'), request]), [
      'ClusterTrustBundle example.com:ca:1',
    ]);
    const later = object('scheduling.k8s.io/v1alpha3', 'Later', 'a');
    t.strictSame(subjectsOf([later])['unserved-resource'], ['laters.scheduling.k8s.io']);

    const spec = { template: { spec: { containers: [{ name: 'app', image: 'app', later: true }] } } };
    const deployment = object('apps/v1', 'Deployment', 'shop/web', { spec, status: { later: 1 } });
    t.strictSame(subjectsOf([deployment])['newer-field'], [
      'Deployment shop/web: spec.template.spec.containers[0].later',
    ]);
  },
);

t.test('the kinds of 1.37 move, but for what belongs to the old nodes and keys', async (t) => {
  const migration = (name, type) =>
    object('storagemigration.k8s.io/v1', 'StorageVersionMigration', name, {
      status: { resourceVersion: '900', conditions: [{ type, status: 'True' }] },
    });
  const objects = [
    object('certificates.k8s.io/v1', 'ClusterTrustBundle', 'example.com:ca:1'),
    object('certificates.k8s.io/v1', 'ClusterTrustBundle', 'kubernetes.io:kube-apiserver-serving:1'),
    object('certificates.k8s.io/v1', 'PodCertificateRequest', 'shop/req-1'),
    object('resource.k8s.io/v1', 'DeviceTaintRule', 'worn'),
    object('apiregistration.k8s.io/v1', 'APIService', 'v1.metrics.k8s.io', {
      metadata: fromAddon('metrics-apiservice'),
    }),
    migration('done', 'Succeeded'),
    migration('halfway', 'Running'),
  ];
  t.same(
    imported(exportOf(objects, 'v1.38.0+k3s1')).map(({ metadata, status }) => [metadata.name, status?.resourceVersion]),
    [
      ['example.com:ca:1', undefined],
      ['worn', undefined],
      ['done', '900'],
      ['halfway', undefined],
    ],
  );
  t.equal(subjectsOf(objects)['unserved-resource'], undefined);
});
