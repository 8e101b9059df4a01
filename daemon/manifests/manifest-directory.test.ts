import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { ManifestDirectory } from './manifest-directory.ts';

const object = (kind: string, name: string, rest = '') =>
  `apiVersion: v1\nkind: ${kind}\nmetadata: {name: ${name}}\n${rest}`;

function start(t, directory: string) {
  const api = { applied: [] as string[], refuses: '' };
  const resources = ['ConfigMap', 'Namespace'].map((kind) => ({
    kind,
    name: `${kind.toLowerCase()}s`,
    namespaced: kind !== 'Namespace',
  }));
  async function json({ method, path, body }) {
    if (method === 'GET' && path === '/api/v1') return { status: 200, value: { resources } };
    if (method !== 'POST') throw apiError('NotFound', 'not found');
    const { name } = JSON.parse(body).metadata;
    if (name === api.refuses) throw apiError('InternalError', 'the webhook is down');
    api.applied.push(name);
    return { status: 200, value: {} };
  }
  const manifests = new ManifestDirectory({
    directory,
    create: false,
    api: { json },
    records: new Map(),
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => manifests.stop());
  return { api, failures: () => Object.fromEntries(manifests.failures().map(({ name, message }) => [name, message])) };
}

t.test('a bad file or object harms only itself, and is tried again', async (t) => {
  const directory = t.testdir({
    'a.yaml': `${object('ConfigMap', 'refused')}---\n${object('ConfigMap', 'a')}`,
    'broken.yaml': `${object('ConfigMap', 'half')}---\nkind: [`,
    'chart.yaml': ['HelmChart', 'HelmChartConfig']
      .map((kind) => `apiVersion: helm.cattle.io/v1\nkind: ${kind}\nmetadata: {name: grafana}`)
      .join('\n---\n'),
    'differs.yaml': object('ConfigMap', 'a', 'data: {b: c}'),
    'nameless.yaml': 'apiVersion: v1\nkind: ConfigMap',
    'same.yaml': object('ConfigMap', 'a'),
    'off.yaml': object('ConfigMap', 'off'),
    'off.yaml.skip': '',
    '.hidden.yaml': object('ConfigMap', 'hidden'),
    'README.md': '# Notes',
    z: { 'z.YML': Buffer.from(`\uFEFF${object('Namespace', 'first')}`, 'utf16le') },
  });
  symlinkSync(directory, join(directory, 'z/loop'));
  const { api, failures } = start(t, directory);
  api.refuses = 'refused';
  await until(() => 'a.yaml' in failures());
  t.same(api.applied, ['first', 'a']);
  t.same(Object.keys(failures()).sort(), ['a.yaml', 'broken.yaml', 'chart.yaml', 'differs.yaml', 'nameless.yaml']);
  t.match(failures(), {
    'a.yaml': 'ConfigMap/refused: the webhook is down',
    'broken.yaml': /^broken.yaml:5: /,
    'chart.yaml':
      /HelmChartConfig\/grafana: the Helm controller has not created its CRDs.*grafana: not applied until its HelmChartConfig is/,
    'differs.yaml': /a.yaml defines it differently/,
    'nameless.yaml': /needs metadata.name/,
  });
  api.refuses = '';
  await until(() => !('a.yaml' in failures()));
  t.same(api.applied, ['first', 'a', 'refused'], 'only what failed is applied again');

  for (const name of ['broken', 'chart', 'nameless', 'same', 'a']) rmSync(join(directory, `${name}.yaml`));
  await until(() => Object.keys(failures()).length === 0);
  t.same(api.applied.slice(3), ['a'], 'the other definition takes over');
});

t.test('a directory that is missing, appears, and is replaced', async (t) => {
  const directory = join(t.testdir(), 'manifests');
  const { api, failures } = start(t, directory);
  t.match(await until(() => failures()['.']), /ENOENT/);
  mkdirSync(directory);
  await until(() => !('.' in failures()));
  for (const name of ['one', 'two']) {
    rmSync(directory, { recursive: true });
    mkdirSync(directory);
    writeFileSync(
      join(directory, 'a.json'),
      JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } }),
    );
    await until(() => api.applied.includes(name));
  }
});

t.test("k3s's own files are left out of a directory that is k3s's", async (t) => {
  const files = (place: string) => ({
    'coredns.yaml': object('ConfigMap', `coredns-${place}`),
    'metrics-server': { 'auth-reader.yaml': object('ConfigMap', `metrics-${place}`) },
    'traefik-config.yaml': object('ConfigMap', `config-${place}`),
  });
  const ccm = object('ConfigMap', 'k3s-cloud-controller-manager');
  const { api } = start(t, t.testdir({ k3s: { ...files('k3s'), 'ccm.yaml': ccm }, own: files('own') }));
  await until(() => api.applied.includes('config-own'));
  t.strictSame(api.applied, ['config-k3s', 'coredns-own', 'metrics-own', 'config-own']);
});
