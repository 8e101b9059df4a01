// An edit of a default object arrives, or is named.
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { traefikChart, traefikImage } from '../../../daemon/traefik/charts.ts';
import { findingsOf } from '../check/report.ts';
import { surveyOf } from '../check/survey.ts';
import { describeObject } from '../export-file.ts';
import { Notes } from '../import/notes.ts';
import { planObjects } from '../import/plan.ts';
import { nodeSettingsOf, taintsFor } from '../node-settings.ts';
import { defaultPolicy } from '../rbac/policy.ts';
import { exportOf, fromAddon, object } from '../testing/old-cluster.ts';

const rbac = 'rbac.authorization.k8s.io/v1';
const writtenBy = (manager, fieldsV1) => ({ managedFields: [{ manager, fieldsV1 }] });

function move(objects) {
  const survey = surveyOf(exportOf(objects));
  const moving = survey.fates.objects.filter(({ fate }) => fate.is === 'moves');
  const input = { ...survey, moving, existing: new Map(), nodes: new Map([['a', 'a']]), skipped: new Set() };
  const planned = planObjects({ ...input, notes: new Notes() });
  return {
    stored: Object.fromEntries(planned.map((one) => [describeObject(one.object), one.object])),
    named: Object.fromEntries(findingsOf(survey).map(({ id, subjects }) => [id, subjects])),
  };
}

/** An edit that returns null deletes. */
const defaultsWith = (edits) =>
  [...defaultPolicy()]
    .filter(([name]) => !/coredns|balsa|kubeadm/.test(name))
    .flatMap(([name, one]) => {
      const copy = { ...structuredClone(one), apiVersion: rbac };
      return edits[name]?.(copy) === null ? [] : copy;
    });
const binding = (user, role) =>
  object(rbac, 'RoleBinding', `shop/${user}`, {
    roleRef: { kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'User', name: user }],
  });
function withoutSecrets(role) {
  for (const rule of role.rules) rule.resources = rule.resources.filter((name) => name !== 'secrets');
}

t.test('default roles and bindings move only if they were edited', async (t) => {
  t.strictSame(move(defaultsWith({})), { stored: {}, named: {} });
  const edits = {
    'ClusterRole system:aggregate-to-edit': (role) => {
      withoutSecrets(role);
      role.metadata.annotations['rbac.authorization.kubernetes.io/autoupdate'] = 'false';
    },
    'ClusterRole system:aggregate-to-view': (role) => role.rules.push({ verbs: ['get'], nonResourceURLs: ['/logs'] }),
    'ClusterRoleBinding cluster-admin': (one) => one.subjects.push({ kind: 'User', name: 'ci' }),
    'ClusterRoleBinding system:public-info-viewer': (one) => one.subjects.pop(),
  };
  const { stored, named } = move([...defaultsWith(edits), binding('dev', 'admin')]);
  t.strictSame([Object.keys(stored), named], [[...Object.keys(edits), 'RoleBinding shop/dev'], {}]);
});

t.test('a right that changes is named with its subject', async (t) => {
  const edits = {
    'ClusterRole system:aggregate-to-edit': withoutSecrets,
    'ClusterRoleBinding system:public-info-viewer': () => null,
  };
  t.strictSame(move([...defaultsWith(edits), binding('dev', 'admin'), binding('guest', 'view')]).named, {
    'changed-access': [
      'Group system:unauthenticated gains, by ClusterRole system:public-info-viewer: get /healthz /livez /readyz /version /version/',
      'User dev gains in shop, by ClusterRole admin: create,delete,deletecollection,get,list,patch,update,watch secrets',
    ],
    'deleted-default': ['ClusterRoleBinding system:public-info-viewer'],
  });
});

t.test("a component keeps its rights, and a user's binding keeps k3s's role", async (t) => {
  const name = 'ClusterRole system:controller:job-controller';
  const emptied = (role) =>
    Object.assign(Object.assign(role, { rules: [] }).metadata, writtenBy('kubectl-edit', { 'f:rules': {} }));
  const ofK3s = object(rbac, 'ClusterRole', 'system:k3s-controller', { metadata: fromAddon('rolebindings') });
  const { stored, named } = move([
    ...defaultsWith({ [name]: emptied }),
    ofK3s,
    binding('ops', 'system:k3s-controller'),
  ]);
  t.ok(stored[name].rules.some(({ resources }) => resources[0] === 'jobs'));
  t.ok(stored['ClusterRole system:k3s-controller']);
  t.strictSame(named, { 'component-role': [name] });
});

t.test("changed and removed fields of k3s's add-ons are named", async (t) => {
  const spec = { replicas: 1, minReadySeconds: 5, long: 'x'.repeat(100) };
  const record = gzipSync(JSON.stringify({ spec: { ...spec, long: 'x'.repeat(64) } })).toString('base64');
  const annotations = { ...fromAddon('coredns').annotations, 'objectset.rio.cattle.io/applied': record };
  const named = (manager, changes) => {
    const metadata = { annotations, ...writtenBy(manager, { 'f:spec': { 'f:paused': {} } }) };
    return move([object('apps/v1', 'Deployment', 'kube-system/coredns', { metadata, spec: { ...spec, ...changes } })])
      .named;
  };
  t.strictSame(named('deploy@a', {}), {});
  t.strictSame(named('kubectl-patch', { minReadySeconds: undefined }), {
    'edited-default': ['Deployment kube-system/coredns: spec.paused, spec.minReadySeconds'],
  });
});

t.test("edits of k3s's manifest files are found by their content", async (t) => {
  const config = (path, setup = 'mkdir -m 0777 -p "$VOL_DIR"') => {
    const nodePathMap = [{ node: 'DEFAULT_PATH_FOR_NON_LISTED_NODES', paths: [path] }];
    const data = { 'config.json': JSON.stringify({ nodePathMap }, null, 2), setup };
    return move([
      object('v1', 'ConfigMap', 'kube-system/local-path-config', { metadata: fromAddon('local-storage'), data }),
    ]);
  };
  t.strictSame(config('/var/lib/rancher/k3s/storage'), { stored: {}, named: {} });
  t.ok(config('/mnt/ssd').stored['ConfigMap kube-system/local-path-config']);
  t.strictSame(config('/mnt/ssd', 'btrfs subvolume create $VOL_DIR').named, {
    'local-path-config': ['the script setup'],
  });

  const ofK3s = traefikChart().spec.valuesContent.replace(traefikImage.repository, 'rancher/mirrored-library-traefik');
  const traefik = (more) => {
    const spec = { valuesContent: ofK3s + more };
    return Object.keys(
      move([object('helm.cattle.io/v1', 'HelmChart', 'kube-system/traefik', { metadata: fromAddon('traefik'), spec })])
        .stored,
    );
  };
  t.strictSame([traefik(''), traefik('ports: {ssh: {port: 22}}')], [[], ['HelmChart kube-system/traefik']]);

  const inFile = (key, data?) => object('v1', 'ConfigMap', key, { metadata: fromAddon('coredns'), data });
  const { stored, named } = move([
    inFile('kube-system/coredns', { Corefile: '.:53 {\n log\n k8s_external lan\n secret a hunter2\n}' }),
    inFile('kube-system/zones'),
  ]);
  t.strictSame(Object.keys(stored), ['ConfigMap kube-system/zones']);
  t.strictSame(named, {
    'edited-corefile': ['k8s_external lan', 'secret ...'],
    'edited-default': ['ConfigMap kube-system/coredns: log'],
  });
});

t.test('an edit of a ServiceAccount without managers is named', async (t) => {
  const named = (fields) => move([object('v1', 'ServiceAccount', 'kube-system/svclb', fields)]).named;
  t.strictSame(named({}), {});
  t.strictSame(named({ imagePullSecrets: [{ name: 'hub' }] }), {
    'edited-default': ['ServiceAccount kube-system/svclb: imagePullSecrets'],
  });
});

t.test('nothing that runs k3s-upgrade moves', async (t) => {
  const upgrade = { image: 'mirror.test/k3s-upgrade:v1' };
  const objects = [
    object('upgrade.cattle.io/v1', 'Plan', 'up/k3s', { spec: { upgrade } }),
    object('v1', 'Pod', 'up/apply', { spec: { containers: [upgrade] } }),
  ];
  t.strictSame(move(objects), { stored: {}, named: { 'upgrade-plan': ['Plan up/k3s', 'Pod up/apply'] } });
});

t.test("a node's settings move or are named, and a cordoned node keeps its pods", async (t) => {
  const overwrite = 'flannel.alpha.coreos.com/public-ip-overwrite';
  const gpu = { key: 'gpu', effect: 'PreferNoSchedule' };
  const node = object('v1', 'Node', 'a', {
    metadata: {
      labels: {
        'kubernetes.io/role': 'worker',
        'kubernetes.io/os': 'linux',
        'node.kubernetes.io/instance-type': 'k3s',
      },
      annotations: {
        rack: '1',
        [overwrite]: '192.0.2.1',
        'balsa.io/node-ips': '192.0.2.2',
        'k3s.io/node-args': '["agent","--node-taint","new=:NoExecute"]',
      },
      ...writtenBy('kubectl-annotate', { 'f:metadata': { 'f:annotations': { 'f:rack': {}, [`f:${overwrite}`]: {} } } }),
    },
    spec: { unschedulable: true, taints: [gpu, { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }] },
  });
  t.strictSame(
    nodeSettingsOf(node, () => false),
    { labels: { 'kubernetes.io/role': 'worker' }, annotations: { rack: '1' }, taints: [gpu], unschedulable: true },
  );
  t.equal(nodeSettingsOf(node, () => true).labels['node.kubernetes.io/instance-type'], 'k3s');
  t.strictSame(taintsFor({ spec: { taints: [{ key: 'new', effect: 'NoExecute' }] } }, node), [gpu]);
  const { stored, named } = move([
    node,
    object('v1', 'Pod', 'shop/db', { spec: { nodeName: 'a', restartPolicy: 'Always', containers: [] } }),
  ]);
  t.equal(stored['Pod shop/db'].spec.nodeName, 'a');
  t.strictSame(named, { 'node-setting': [`Node a: metadata.annotations.${overwrite}`] });
});
