import t from 'tap';
import { carriedContentOf, hasCarriedContent } from '../../../daemon/apimachinery/balsa/carried-chart.ts';
import { unmanagedAnnotation, untrustedLabel } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { findingsOf } from '../check/report.ts';
import { surveyOf } from '../check/survey.ts';
import { fatesOf } from '../fates.ts';
import { exportOf, fromAddon, fromRelease, object, ownedBy } from '../testing/old-cluster.ts';
import { keepDefaultClasses } from './default-classes.ts';
import { copyNodeSettings } from './nodes.ts';
import { Notes, nameOf } from './notes.ts';
import { planObjects } from './plan.ts';
import { settingChanges } from './settings.ts';
import { exemptStartOfWebhooks } from './webhooks.ts';

const deleted = { deletionTimestamp: '2026-01-01T00:00:00Z', finalizers: ['example.com/slow'] };

function plan(objects, { existing = {}, charts = {}, nodes = new Map() } = {}) {
  const [exported, notes] = [{ ...exportOf(objects), charts }, new Notes()];
  const moving = fatesOf(exported).objects.filter(({ fate }) => fate.is === 'moves');
  const input = { exported, moving, notes, existing: new Map(Object.entries(existing)) };
  const planned = planObjects({ ...input, skipped: new Set(), nodes });
  exemptStartOfWebhooks(planned);
  return {
    exported,
    planned,
    notes,
    stored: Object.fromEntries(planned.map(({ object }) => [nameOf(object), object])),
  };
}

t.test('what was being deleted is left out with what it controls, but claims and data stay', async (t) => {
  const web = object('apps/v1', 'Deployment', 'shop/web', { metadata: deleted });
  const set = object('apps/v1', 'ReplicaSet', 'shop/web', { metadata: ownedBy(web) });
  const claim = object('v1', 'PersistentVolumeClaim', 'gone/data', { spec: {} });
  const { stored } = plan([
    web,
    set,
    object('v1', 'Pod', 'shop/web', { metadata: ownedBy(set), spec: {} }),
    object('v1', 'Secret', 'shop/key', { metadata: ownedBy(web) }),
    object('v1', 'PersistentVolumeClaim', 'shop/data', { metadata: deleted, spec: {} }),
    object('v1', 'Namespace', 'gone', { metadata: deleted }),
    claim,
    object('v1', 'PersistentVolume', 'pv', {
      spec: { claimRef: claim.metadata, persistentVolumeReclaimPolicy: 'Delete' },
    }),
  ]);
  t.same(Object.keys(stored), ['Secret shop/key', 'PersistentVolumeClaim shop/data', 'PersistentVolume pv']);
  t.equal(stored['Secret shop/key'].metadata.ownerReferences, undefined);
  t.equal(stored['PersistentVolumeClaim shop/data'].metadata.deletionTimestamp, undefined);
  t.equal(stored['PersistentVolume pv'].spec.persistentVolumeReclaimPolicy, 'Retain');
});

t.test("the new cluster's own Secret is not replaced, and owns what the old one did", async (t) => {
  const secret = object('v1', 'Secret', 'shop/key');
  const existing = { 'secrets/shop/key': { metadata: { uid: 'mine' } } };
  const { stored, notes } = plan([secret, object('v1', 'ConfigMap', 'shop/a', { metadata: ownedBy(secret) })], {
    existing,
  });
  t.same(Object.keys(stored), ['ConfigMap shop/a']);
  t.equal(stored['ConfigMap shop/a'].metadata.ownerReferences[0].uid, 'mine');
  t.match(notes.format(), /has its own of these.*\n +Secret shop\/key/);
});

t.test("k3s's Traefik moves whole, or leaves only its Service to one that the new cluster has installed", async (t) => {
  const traefik = object('apps/v1', 'Deployment', 'kube-system/traefik', { metadata: fromRelease('traefik') });
  const objects = [
    object('helm.cattle.io/v1', 'HelmChart', 'kube-system/traefik', { metadata: fromAddon('traefik') }),
    traefik,
    object('apps/v1', 'ReplicaSet', 'kube-system/traefik-1', { metadata: ownedBy(traefik) }),
    object('v1', 'Service', 'kube-system/traefik', { metadata: fromRelease('traefik'), spec: {} }),
    object('traefik.io/v1alpha1', 'Middleware', 'shop/auth'),
  ];
  const stored = (chart) =>
    Object.keys(plan(objects, { existing: { 'helmcharts.helm.cattle.io/kube-system/traefik': chart } }).stored);
  t.same(stored(objects[0]), objects.map(nameOf), 'when the import is repeated');
  t.same(stored({ metadata: { uid: 'new' } }), ['Service kube-system/traefik', 'Middleware shop/auth']);
});

t.test('only a running pod that names its node keeps it', async (t) => {
  const managedFields = [{ fieldsV1: { 'f:spec': { 'f:nodeName': {} } } }];
  const oldPod = (name, phase, metadata) =>
    object('v1', 'Pod', `shop/${name}`, { metadata, spec: { nodeName: 'old' }, status: { phase } });
  const { planned, notes } = plan([
    oldPod('scheduled', 'Running'),
    oldPod('pinned', 'Running', { managedFields }),
    oldPod('done', 'Succeeded', { managedFields }),
  ]);
  t.strictSame(
    planned.map(({ object }) => [object.spec.nodeName, object.status.phase]),
    [
      [undefined, 'Pending'],
      ['old', 'Pending'],
      [undefined, 'Succeeded'],
    ],
  );
  t.match(notes.list(), [{ text: /a name that no node here has/, objects: ['Pod shop/pinned'] }]);
});

t.test("a Service loses ServiceLB's addresses and finalizer, and keeps MetalLB's address", async (t) => {
  const metadata = { finalizers: ['service.kubernetes.io/load-balancer-cleanup'] };
  const service = (name, ip) =>
    object('v1', 'Service', `shop/${name}`, { metadata, spec: {}, status: { loadBalancer: { ingress: [{ ip }] } } });
  const node = object('v1', 'Node', 'old', { status: { addresses: [{ address: '192.0.2.1' }] } });
  const { planned } = plan([node, service('nodes', '192.0.2.1'), service('pool', '192.0.2.200')]);
  t.strictSame(
    planned.map(({ object }) => [object.status.loadBalancer.ingress, object.metadata.finalizers]),
    [
      [undefined, undefined],
      [[{ ip: '192.0.2.200' }], undefined],
    ],
  );
});

t.test('a HelmChart gets its archive, and adopts only a deployed release', async (t) => {
  const metadata = { generation: 2, finalizers: ['wrangler.cattle.io/on-helm-chart-remove'] };
  const chart = (name) => object('helm.cattle.io/v1', 'HelmChart', `shop/${name}`, { metadata, spec: {} });
  const record = (name, version, status) =>
    object('v1', 'Secret', `shop/${name}.${version}`, {
      metadata: { labels: { owner: 'helm', name, version, status } },
    });
  const records = [record('a', '9', 'superseded'), record('a', '10', 'deployed'), record('b', '1', 'failed')];
  const { stored } = plan([chart('a'), chart('b'), ...records], { charts: { 'shop/a': 'H4sI' } });
  const managed = { 'helmcharts.cattle.io/managed-by': 'balsa' };
  t.has(stored['HelmChart shop/a'].metadata.annotations, { ...managed, 'helm.balsa.io/adopt-revision': '10/2' });
  t.same(stored['HelmChart shop/a'].spec, { chartContent: 'H4sI' });
  t.same(stored['HelmChart shop/b'].metadata.annotations, managed);
  t.equal(stored['HelmChart shop/b'].metadata.finalizers, undefined);
});

t.test("a HelmChart's archive stands in only for the chart that it named", async (t) => {
  const old = object('helm.cattle.io/v1', 'HelmChart', 'shop/a', { spec: { chart: 'a-1.tgz' } });
  const moved = plan([old], { charts: { 'shop/a': 'H4sI' } }).stored['HelmChart shop/a'];
  const edited = [{ set: { a: 1 } }, { chart: 'a-2.tgz' }, { chartContent: 'mine' }].map((edit) => ({
    ...moved,
    spec: { ...moved.spec, ...edit },
  }));
  t.strictSame(edited.map(carriedContentOf), ['H4sI', undefined, undefined]);
  t.strictSame(edited.map(hasCarriedContent), [true, true, false]);
});

t.test("a scheduled pod is nominated to its node's successor", async (t) => {
  const pods = ['old', 'gone'].map((nodeName) => object('v1', 'Pod', `shop/${nodeName}`, { spec: { nodeName } }));
  const { planned } = plan(pods, { nodes: new Map([['old', 'new']]) });
  t.strictSame(
    planned.map(({ object }) => object.status.nominatedNodeName),
    ['new', undefined],
  );
});

t.test("a cordoned node's pod is bound to the successor, and not also nominated", async (t) => {
  const node = object('v1', 'Node', 'old', { spec: { unschedulable: true } });
  const pod = object('v1', 'Pod', 'shop/web', { spec: { nodeName: 'old' } });
  const [{ object: moved }] = plan([node, pod], { nodes: new Map([['old', 'new']]) }).planned;
  t.strictSame([moved.spec.nodeName, moved.status.nominatedNodeName], ['new', undefined]);
});

t.test('only a webhook that could block its own start gets an exemption', async (t) => {
  const hook = (name, resources, fields = {}) => ({
    name,
    clientConfig: { service: { namespace: 'guard', name: 'hook' } },
    rules: [{ apiGroups: ['*'], operations: ['CREATE'], resources }],
    ...fields,
  });
  const webhooks = [
    hook('pods', ['pods']),
    hook('binding', ['pods/*']),
    hook('optional', ['*/*'], { failurePolicy: 'Ignore' }),
    hook('elsewhere', ['configmaps'], { namespaceSelector: { matchLabels: { team: 'shop' } } }),
  ];
  const objects = [
    object('admissionregistration.k8s.io/v1', 'MutatingWebhookConfiguration', 'guard', { webhooks }),
    object('v1', 'Namespace', 'guard'),
    object('v1', 'Service', 'guard/hook', { spec: { selector: { app: 'hook' } } }),
  ];
  const exempting = (all) =>
    plan(all).planned[0].object.webhooks.flatMap((one) => (one.matchConditions ? one.name : []));
  const pod = object('v1', 'Pod', 'guard/hook', { metadata: { labels: { app: 'hook' } }, spec: {} });
  t.same(exempting([...objects, pod]), ['binding']);
  t.same(exempting(objects), ['pods', 'binding'], 'its pod has to be created');
});

t.test("users' labels and taints reach the node's successor, and the default class stays the default", async (t) => {
  const isDefault = (value) => ({ annotations: { 'storageclass.kubernetes.io/is-default-class': value } });
  const labels = { disk: 'ssd', 'kubernetes.io/hostname': 'old', 'node.kubernetes.io/instance-type': 'k3s' };
  const taints = ['gpu', 'node.kubernetes.io/unreachable'].map((key) => ({ key, effect: 'NoSchedule' }));
  const { exported, planned, notes } = plan([
    object('v1', 'Node', 'old', { metadata: { labels }, spec: { taints } }),
    object('storage.k8s.io/v1', 'StorageClass', 'longhorn', { metadata: isDefault('true') }),
  ]);
  const present = { nodes: [{ metadata: { name: 'new' } }], storageclasses: [{ metadata: isDefault('true') }] };
  const writes = [];
  const write = async (...args) => writes.push(args.at(-1));
  const target = { list: async ({ resource }) => present[resource] ?? [], patch: write, store: write };
  await copyNodeSettings(target, surveyOf(exported), new Map([['old', 'new']]), notes);
  await keepDefaultClasses(target, exported, planned);
  t.same(writes, [
    {
      metadata: { resourceVersion: undefined, labels: { disk: 'ssd' }, annotations: {} },
      spec: { taints: [taints[0]] },
    },
    { metadata: isDefault('false') },
  ]);
});

t.test('the real Traefik is chosen only for objects that need it', async (t) => {
  const options = new Map(
    Object.entries({ 'node-port-range': '30000-32767', disable: '', 'ingress-controller': 'balsa' }),
  );
  const changes = (objects) => settingChanges(exportOf(objects), fatesOf(exportOf(objects)), [], options);
  const bundled = object('helm.cattle.io/v1', 'HelmChart', 'kube-system/traefik', { metadata: fromAddon('traefik') });
  t.same(changes([bundled]), []);
  t.same(changes([bundled, object('traefik.io/v1alpha1', 'Middleware', 'shop/auth')]), [
    { name: 'ingress-controller', value: 'traefik' },
  ]);
});

t.test("a user's DaemonSet does not take the address of another namespace's Service", async (t) => {
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.9' }] } };
  const labels = { 'svccontroller.k3s.cattle.io/svcnamespace': 'shop', 'svccontroller.k3s.cattle.io/svcname': 'web' };
  const statusWith = (key: string) =>
    plan([
      object('v1', 'Service', 'shop/web', { spec: { type: 'LoadBalancer' }, status }),
      object('apps/v1', 'DaemonSet', key, { metadata: { labels } }),
    ]).stored['Service shop/web'].status;
  t.strictSame(statusWith('kube-system/svclb-web'), { loadBalancer: {} });
  t.strictSame(statusWith('team/svclb-web'), status);
});

t.test("helm's inputs wait for a review if a tenant could write them", async (t) => {
  const rbac = 'rbac.authorization.k8s.io/v1';
  const record = (kind: string, namespace: string) =>
    object('v1', kind, `${namespace}/app.v1`, {
      metadata: { labels: { owner: 'helm', name: 'app', version: '1', status: 'deployed' } },
    });
  const objects = [
    object('helm.cattle.io/v1', 'HelmChart', 'team/app', { spec: {} }),
    object('helm.cattle.io/v1', 'HelmChartConfig', 'team/app', { spec: { valuesSecrets: [{ name: 'values' }] } }),
    ...[record('Secret', 'team'), record('ConfigMap', 'team'), record('Secret', 'other')],
    ...['values', 'password'].map((name) => object('v1', 'Secret', `team/${name}`)),
  ];
  const planWith = (rule: object, binding = 'RoleBinding') =>
    plan([
      ...objects,
      object(rbac, 'ClusterRole', 'writer', { rules: [{ apiGroups: ['*'], verbs: ['patch'], ...rule }] }),
      object(rbac, binding, binding === 'RoleBinding' ? 'team/ann' : 'ann', {
        roleRef: { kind: 'ClusterRole', name: 'writer' },
        subjects: [{ kind: 'User', name: 'ann' }],
      }),
    ]);
  const heldWith = (rule: object, binding?: string) =>
    Object.values(planWith(rule, binding).stored)
      .filter(({ metadata }) => metadata.labels?.[untrustedLabel] || metadata.annotations?.[unmanagedAnnotation])
      .map(nameOf);

  t.same(heldWith({ resources: ['secrets'] }), ['Secret team/app.v1', 'Secret team/values']);
  t.same(heldWith({ resources: ['secrets'], resourceNames: ['values'] }), ['Secret team/values']);
  t.same(heldWith({ resources: ['configmaps'] }, 'ClusterRoleBinding'), ['ConfigMap team/app.v1']);
  t.same(heldWith({ resources: ['helmcharts'] }), ['HelmChart team/app']);
  t.same(heldWith({ resources: ['helmchartconfigs'] }), ['HelmChart team/app']);
  t.same(heldWith({ resources: ['*'], verbs: ['get'] }), [], 'a reader');
  t.same(heldWith({ resources: ['*'] }, 'ClusterRoleBinding'), [], 'an administrator');

  const findings = findingsOf(surveyOf(planWith({ resources: ['*'] }).exported));
  t.same(
    findings.filter(({ id }) => id.startsWith('untrusted-helm')).map(({ subjects }) => subjects),
    [['Secret team/app.v1: User ann', 'Secret team/values: User ann'], ['HelmChart team/app: User ann']],
  );
  t.match(plan(objects).notes.format(), /helm get all:\n +Secret team\/app.v1/, 'a binding may have been deleted');
});
