// Where a HelmChart's chart and values come from.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { join } from 'node:path';
import t from 'tap';
import { carriedChartAnnotation, carriedChartMark } from '../../../daemon/apimachinery/balsa/carried-chart.ts';
import { helmchartconfigs, helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { configmaps, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { demoChart, helmDirectory } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

requireRoot();
t.setTimeout(300_000);
const lab = await startHelmLab(t);
const { client, cluster, deploy } = lab;
const archive = demoChart();
const chartContent = archive.toString('base64').replace(/.{76}/g, '$&\n');

const digestOf = (body) => `sha256:${createHash('sha256').update(body).digest('hex')}`;
const descriptor = (type, body) => ({
  mediaType: `application/vnd.cncf.helm.${type}`,
  digest: digestOf(body),
  size: body.length,
});
const entries = ['1.0.0', '2.0.0'].map((version) => ({
  apiVersion: 'v2',
  name: 'demo',
  version,
  urls: [`demo-${version}.tgz`],
}));
const config = JSON.stringify(entries[0]);
const manifest = JSON.stringify({
  schemaVersion: 2,
  config: descriptor('config.v1+json', config),
  layers: [descriptor('chart.content.v1.tar+gzip', archive)],
});
const served = {
  'index.yaml': JSON.stringify({ apiVersion: 'v1', entries: { demo: entries } }),
  'demo-1.0.0.tgz': archive,
  'demo-2.0.0.tgz': demoChart('2.0.0'),
  list: '{"tags": ["1.0.0"]}',
  '1.0.0': manifest,
  ...Object.fromEntries([manifest, config, archive].map((body) => [digestOf(body), body])),
};

/** A chart repository and an OCI registry. */
function serve({ url, headers, socket }, response) {
  if (url.includes('/hangs/')) return;
  if (url.includes('/private/') && headers.authorization !== `Basic ${btoa('me:secret')}` && !socket.authorized)
    return response.writeHead(401, { 'WWW-Authenticate': 'Basic realm="test"' }).end();
  const body = served[url.split('/').at(-1)];
  if (body === undefined) return response.writeHead(404).end();
  const type = body === manifest ? 'application/vnd.oci.image.manifest.v1+json' : 'application/octet-stream';
  response
    .writeHead(200, { 'Content-Type': type, 'Content-Length': body.length, 'Docker-Content-Digest': digestOf(body) })
    .end(body);
}

async function listen(server) {
  const port = await listenOnLoopback(server);
  t.teardown(() => void server.close());
  return `127.0.0.1:${port}`;
}
const plain = await listen(createServer(serve));
const tls = {
  ...cluster.servingCertificate('127.0.0.1'),
  ca: cluster.ca,
  requestCert: true,
  rejectUnauthorized: false,
};
const secure = await listen(createTlsServer(tls, serve));

await t.test('repositories, URLs and registries', async (t) => {
  await lab.secret('login', { username: 'me', password: 'secret\n' });
  await lab.secret('pair', { 'tls.crt': cluster.admin.cert, 'tls.key': cluster.admin.key });
  await lab.secret('docker', {
    '.dockerconfigjson': JSON.stringify({ credsStore: 'desktop', auths: { [secure]: { auth: btoa('me:secret') } } }),
  });
  await client.create(configmaps, { metadata: key('ca'), data: { 'ca.crt': cluster.ca } });
  const guarded = { chart: 'demo', repo: `https://${secure}/private`, version: '1.x' };
  const specs = {
    latest: { chart: 'demo', repo: `http://${plain}/` },
    password: { ...guarded, repoCA: cluster.ca, authSecret: { name: 'login' } },
    certificate: { ...guarded, repoCAConfigMap: { name: 'ca' }, authSecret: { name: 'pair' } },
    insecure: { ...guarded, insecureSkipTLSVerify: true, authSecret: { name: 'login' } },
    url: { chart: `https://${secure}/demo-1.0.0.tgz`, repoCA: cluster.ca },
    oci: {
      chart: `oci://${secure}/private/demo`,
      version: '1.0.0',
      repoCA: cluster.ca,
      dockerRegistrySecret: { name: 'docker' },
    },
    'oci-plain': { chart: 'demo', repo: `oci://${plain}/charts`, plainHTTP: true },
  };
  for (const [name, spec] of Object.entries(specs)) {
    t.match(await deploy(name, spec), /^Deployed/, name);
    t.equal((await lab.rendered(name))?.data.version, name === 'latest' ? '2.0.0' : '1.0.0');
  }
  await deploy('password', { ...specs.password, version: '2.0.0' });
  t.match(await lab.helm('list'), /password\s+default\s+2\s.*deployed\s+demo-2.0.0/);
});

await t.test('an archive that an import has carried serves until spec.chart names another', async (t) => {
  const chart = 'https://%{KUBERNETES_API}%/static/carried.tgz';
  const annotations = { [carriedChartAnnotation]: carriedChartMark(chartContent, chart) };
  for (const [version, named] of Object.entries({ '1.0.0': chart, '2.0.0': `http://${plain}/demo-2.0.0.tgz` })) {
    await lab.apply('carried', { chart: named, chartContent }, { annotations });
    t.match(await lab.outcome('carried'), /^Deployed/);
    t.equal((await lab.rendered('carried'))?.data.version, version);
  }
});

await t.test("values override each other in k3s's order, and go when they are removed", async (t) => {
  const from = (source, names) => Object.fromEntries([...names].map((name) => [name, source]));
  await lab.secret('values', { 'values.yaml': JSON.stringify(from('secret', 'cde')) });
  await lab.apply('values', { valuesContent: '\uFEFFd: config\r\ne: config\r\n' }, { resource: helmchartconfigs });
  await eventually('a HelmChartConfig alone is reported', () =>
    /no effect/.test(lab.controller.statuses()[0]?.message),
  );
  await deploy('values', {
    chartContent,
    valuesContent: JSON.stringify(from('content', 'abcde')),
    values: from('values', 'bcde'),
    valuesSecrets: [
      { name: 'values', keys: ['values.yaml'] },
      { name: 'optional', keys: ['a'], ignoreUpdates: true },
    ],
    set: { e: 'x,y\\,z', 'f.on': 'true', 'f.count': 3, 'f.text': '3', 'g\\.h[0]': '$(i) j' },
  });
  t.same(lab.controller.statuses(), []);
  t.strictSame(await lab.values('values'), {
    a: 'content',
    b: 'values',
    c: 'secret',
    d: 'config',
    e: 'x,y,z',
    f: { on: true, count: 3, text: '3' },
    'g.h': ['$(i) j'],
  });
  await lab.mergePatch(secrets, key('values'), { stringData: { 'values.yaml': 'c: changed' } });
  await eventually("the Secret's change", async () => {
    lab.clock.advance(10_000);
    return (await lab.values('values')).c === 'changed';
  });
  await client.delete(helmchartconfigs, key('values'));
  await eventually("the HelmChartConfig's removal", async () => (await lab.values('values')).d === 'values');
  await deploy('values', { chartContent });
  t.same(await lab.values('values'), {});
});

await t.test("a chart below k3s's static directory", async (t) => {
  mkdirSync(join(lab.staticDirectory, 'charts'), { recursive: true });
  writeFileSync(join(lab.staticDirectory, 'charts/demo-1.0.0+up1.tgz'), archive);
  t.match(
    await deploy('static', { chart: 'https://%{KUBERNETES_API}%/static/charts/demo-1.0.0+up1.tgz' }),
    /^Deployed/,
  );
  t.ok(await lab.rendered('static'));
});

await t.test('a chart that only Helm 3 would install is retried as Helm 3 does it', async (t) => {
  const unknownField = '{apiVersion: v1, kind: ConfigMap, metadata: {name: sloppy-extra}, spec: {}}';
  const chartContent = demoChart('1.0.0', { 'templates/extra.yaml': unknownField }).toString('base64');
  t.match(await deploy('sloppy', { chartContent }), /^InstallFailed.*not declared in schema/);
  await eventually('the retry', async () => {
    lab.clock.advance(2000);
    return lab.rendered('sloppy-extra');
  });
  await lab.outcome('sloppy', /^Deployed/);
});

await t.test('fields that cannot be honoured are reported', async (t) => {
  t.match(await deploy('values', { chartContent, jobImage: 'mine', failurePolicy: 'reinstall' }), /^Deployed/);
  const { status } = await client.get(helmcharts, key('values'));
  t.match(status.conditions.at(-1), { type: 'FieldsIgnored', message: /jobImage.*failurePolicy/ });
});

await t.test('a failure names its cause, in the condition and in the status', async (t) => {
  const rootsFile = join(helmDirectory, 'private.json');
  writeFileSync(rootsFile, '{}', { mode: 0o640 });
  const readsHost = demoChart('1.0.0', { 'values.schema.json': JSON.stringify({ $ref: `file://${rootsFile}` }) });
  for (const [spec, cause] of [
    [{}, /set spec.chart/],
    [{ chart: helmDirectory }, /set spec.repo/],
    [{ chart: 'demo', repo: `file://${helmDirectory}` }, /spec.repo must begin/],
    [{ chart: 'https://%{KUBERNETES_API}%/static/charts/demo.tgz' }, /put the archive at .*static\/charts\/demo.tgz/],
    [{ chart: 'https://%{KUBERNETES_API}%/static/../admin.kubeconfig' }, /only files below/],
    [{ chart: 'demo', repo: `https://${secure}` }, /unknown authority/],
    [{ chart: 'demo', repo: `http://me:hunter2@${plain}/private` }, /401/],
    [{ chart: 'demo', repo: `http://${plain}`, version: '9' }, /"demo" matching 9 not found/],
    [{ chart: 'demo', repo: `http://${plain}/hangs`, timeout: '300ms' }, /timed out.*spec.timeout/],
    [{ chartContent: 'demo.tgz' }, /not a chart archive/],
    [{ chartContent: readsHost.toString('base64') }, /permission denied/],
    [{ chartContent, timeout: '300' }, /spec.timeout must be/],
    [{ chartContent, helmVersion: 'v2' }, /helmVersion/],
    [{ chartContent, valuesContent: 'a: [', set: { password: 'hunter2' } }, /HelmChart.valuesContent.*line 1/],
    [{ chartContent, valuesSecrets: [{ name: 'absent', keys: ['a'] }] }, /no Secret "absent"/],
    [{ chartContent, valuesSecrets: [{ name: 'values', keys: ['a'] }] }, /no key "a"/],
    [{ chartContent, targetNamespace: 'absent' }, /"absent" not found; spec.createNamespace/],
  ]) {
    const outcome = await deploy('bad', spec);
    t.match(outcome, cause, outcome);
    t.notMatch(outcome, 'hunter2');
  }
  t.match(lab.controller.statuses(), [{ name: 'default/bad', state: 'unhealthy' }]);
  t.match(await deploy('bad', { chartContent, targetNamespace: 'new', createNamespace: true }), /^Deployed/);
  t.ok(await lab.rendered('bad', 'new'));
  await eventually('no failure', () => lab.controller.statuses().length === 0);
  await lab.restart('no-such-helm');
  t.match(await deploy('without', { chartContent }), /helm is not installed/);
  await lab.remove('without');
});
