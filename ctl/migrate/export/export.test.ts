import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { readExport, writeExport } from '../export-file.ts';
import { exportOf, object } from '../testing/old-cluster.ts';
import { exportCluster } from './export.ts';
import { readCluster } from './read-cluster.ts';
import { SourceError } from './source-api.ts';

t.test('the file is private and exact, and replaces only an export of the same cluster', async (t) => {
  const file = join(t.testdir(), 'old.export');
  const exported = exportOf([
    object('a.test/v1', 'Counter', 'default/a', { spec: { n: 2n ** 60n + 1n, text: 'a\nb\u2028' } }),
  ]);
  writeExport(file, exported);
  writeExport(file, exported);
  t.equal(statSync(file).mode & 0o777, 0o600);
  t.same(readExport(file).resources, exported.resources);
  t.throws(
    () => writeExport(file, { ...exported, source: { ...exported.source, clusterUid: 'new' } }),
    /another cluster/,
  );
  writeFileSync(file, readFileSync(file).subarray(0, -9));
  t.throws(() => readExport(file), /not a whole file .* export it again/);
  t.throws(() => writeExport(file, exported), /name another file/);
  writeFileSync(file, gzipSync('{"balsaExport":2}\n{"other":1}\n'));
  t.throws(() => readExport(file), /a later release/);
});

t.test('address ranges come from objects, flags, or the addresses in use', async (t) => {
  const service = (key, clusterIP, nodePort?) =>
    object('v1', 'Service', key, { spec: { clusterIP, ports: [{ nodePort }] } });
  const node = (args, podCIDRs, labels: object = { 'node-role.kubernetes.io/control-plane': 'true' }) =>
    object('v1', 'Node', 'a', {
      metadata: { labels, annotations: { 'k3s.io/node-args': JSON.stringify(args) } },
      spec: { podCIDRs },
    });
  t.same(exportOf([node(['server'], ['10.42.0.0/24']), service('kube-system/kube-dns', '10.43.0.10')]).settings, {
    serviceCidr: '10.43.0.0/16',
    podCidr: '10.42.0.0/16',
    clusterDns: '10.43.0.10',
    clusterDomain: 'cluster.local',
    nodePortRange: '30000-32767',
  });
  const args = [
    'server',
    '--service-cidr',
    '10.9.0.0/20',
    '--cluster-cidr',
    '10.8.0.0/16',
    '--cluster-cidr',
    'fd00::/56',
  ];
  t.match(exportOf([node([...args, '--kube-apiserver-arg', 'service-node-port-range=80-9000'], [])]).settings, {
    serviceCidr: '10.9.0.0/20',
    podCidr: '10.8.0.0/16,fd00::/56',
    nodePortRange: '80-9000',
  });
  const agent = node([...args, '--cluster-domain', 'a; b', '--service-node-port-range', '1-65535'], [], {});
  t.same(exportOf([agent]).settings, exportOf([node(['server'], [])]).settings, 'an agent chooses no setting');
  const unknown = [
    service('default/kubernetes', '172.20.0.1'),
    service('a/b', '172.20.9.7', 8080),
    service('a/c', 'None'),
  ];
  t.match(exportOf(unknown, 'v1.30.0').settings, { serviceCidr: '172.20.0.0/20', nodePortRange: '8080-32767' });
});

t.test('every page is read, in the storage version, and a gap stops the export', async (t) => {
  const listable = (name, kind) => ({ name, kind, namespaced: true, verbs: ['list'] });
  const versions = (...names) => names.map((version) => ({ version }));
  const chart = {
    metadata: { name: 'c', namespace: 'a' },
    spec: { chart: 'https://%{KUBERNETES_API}%/static/charts/c.tgz' },
  };
  const answers = {
    '/version': { gitVersion: 'v1.34.3+k3s1' },
    '/api/v1': { resources: [listable('secrets', 'Secret'), listable('events', 'Event'), listable('pods', 'Pod')] },
    '/api/v1/secrets': { metadata: { resourceVersion: '7', continue: 'next' }, items: [{ metadata: { name: 'a' } }] },
    '/api/v1/secrets next': { items: [{ metadata: { name: 'b' } }] },
    '/apis': {
      groups: [
        { name: 'helm.cattle.io', versions: versions('v2', 'v1') },
        { name: 'metrics.k8s.io', versions: versions('v1beta1') },
      ],
    },
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions': {
      items: [{ metadata: { name: 'helmcharts.helm.cattle.io' }, spec: { versions: [{ name: 'v1', storage: true }] } }],
    },
    '/apis/apiregistration.k8s.io/v1/apiservices': {
      items: [{ metadata: {}, spec: { group: 'metrics.k8s.io', version: 'v1beta1', service: {} } }],
    },
    '/apis/helm.cattle.io/v2': { resources: [listable('helmcharts', 'HelmChart')] },
    '/apis/helm.cattle.io/v1': { resources: [listable('helmcharts', 'HelmChart')] },
    '/apis/helm.cattle.io/v1/helmcharts': { items: [chart] },
  };
  const json = async (path) => {
    const { pathname, searchParams } = new URL(path, 'https://old.test');
    if (pathname.endsWith('helmcharts') && searchParams.has('resourceVersion')) throw new SourceError(410, 'too old');
    const answer = answers[`${pathname} ${searchParams.get('continue') ?? ''}`.trim()];
    if (answer === undefined) throw new SourceError(500, 'broken');
    return answer;
  };
  const read = await readCluster({ server: 'old', json, bytes: async (path) => Buffer.from(path) });
  t.same(
    read.exported.resources
      .slice(2)
      .flatMap(({ objects }) => objects.map((one) => `${one.apiVersion} ${one.metadata?.name}`)),
    ['v1 a', 'v1 b', 'helm.cattle.io/v1 c'],
  );
  t.same(read.exported.charts, { 'a/c': btoa('/static/charts/c.tgz') });
  t.same(read.unread, [{ name: 'pods', cause: 'broken' }]);
  const file = join(t.testdir(), 'old.export');
  t.throws(() => exportCluster(read, file, {}), /pods: broken\n.*--skip-unreadable/);
  t.equal(statSync(file, { throwIfNoEntry: false }), undefined);
});
