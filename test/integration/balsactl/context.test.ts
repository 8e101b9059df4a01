// balsactl acts on the namespace and the cluster that kubectl would.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { parse } from 'yaml';
import { NamespaceOption } from '../../../ctl/commands/namespace-flag.ts';
import { program } from '../../../ctl/program.ts';
import { configmaps, namespaces } from '../../../daemon/apimachinery/types/resources.ts';
import { root } from '../../docs/pages.ts';
import { compileCache } from '../../harness/compile-cache.ts';

const cluster = await startCluster();
t.teardown(() => cluster.stop());
const [original] = parse(cluster.kubeconfig).contexts;
const directory = t.testdir({
  // As tools write it that switch the namespace for one shell.
  shell: JSON.stringify({
    'current-context': 'staging',
    contexts: [{ name: 'staging', context: { ...original.context, namespace: 'staging' } }],
  }),
});

function balsactl(words: string, ...manifests: object[]): Promise<{ code: number; out: string; err: string }> {
  const env = { ...compileCache, KUBECONFIG: `${join(directory, 'shell')}:${cluster.kubeconfigPath}` };
  return new Promise((resolve) =>
    execFile(process.execPath, [join(root, 'dist/balsactl.js'), ...words.split(' ')], { env }, (error, out, err) =>
      resolve({ code: Number(error?.code ?? 0), out, err }),
    ).stdin.end(manifests.map((manifest) => JSON.stringify(manifest)).join('\n---\n')),
  );
}

const manifest = (kind: string, name: string, namespace?: string) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, namespace },
});
const labelled = async (namespace: string): Promise<string[]> =>
  (await cluster.client.list(configmaps, { namespace, labelSelector: 'a' })).items.map(({ metadata }) => metadata.name);

t.test('the -n of every command defaults to the context', async (t) => {
  const others = program.commands
    .flatMap((command) => [command, ...command.commands])
    .filter(({ options }) => options.some((one) => one.short === '-n' && !(one instanceof NamespaceOption)));
  t.same(
    others.map((command) => command.name()),
    ['console'],
    'but for the console, which shows all namespaces',
  );
});

t.test("changes go to the context's namespace, and say so", async (t) => {
  await cluster.client.create(namespaces, { metadata: { name: 'staging' } });
  await cluster.client.create(configmaps, { metadata: { name: 'x', namespace: 'default', labels: { a: 'b' } } });
  t.equal(
    (await balsactl('apply -f -', manifest('ConfigMap', 'x'), manifest('Namespace', 'other'))).out,
    'configmap/x created in namespace staging\nnamespace/other created\n',
  );
  t.equal((await balsactl('label cm/x a=c')).out, 'configmap/x labeled in namespace staging\n');
  t.equal(
    (await balsactl('delete cm/x ns/other')).out,
    'configmap/x deleted in namespace staging\nnamespace/other deleted\n',
  );
  t.same([await labelled('default'), await labelled('staging')], [['x'], []]);
  t.match(await balsactl('undo cm/x'), {
    out: /^Restoring configmap\/x to revision \d+ in namespace staging\n/,
    err: 'nothing was changed: add --yes',
  });
  t.equal((await balsactl('undo cm/x --yes')).code, 0);
  t.same(await labelled('staging'), ['x']);
});

t.test('-n, --context and a manifest override it', async (t) => {
  for (const flag of ['-n default', `--context ${original.name}`])
    t.equal((await balsactl(`get cm/x ${flag} -o jsonpath={.metadata.namespace}`)).out, 'default', flag);
  t.equal(
    (await balsactl('apply -f - --dry-run', manifest('ConfigMap', 'y', 'default'))).out,
    'configmap/y created (dry run) in namespace default\n',
  );
});

t.test('a manifest keeps its own namespace despite -n, with a warning', async (t) => {
  t.match(await balsactl('apply -f - -n staging', manifest('ConfigMap', 'y'), manifest('ConfigMap', 'z', 'default')), {
    code: 0,
    out: /^configmap\/y created\nconfigmap\/z created\n$/,
    err: 'Warning: configmap/z goes to the namespace default',
  });
  await t.resolves(cluster.client.get(configmaps, { namespace: 'staging', name: 'y' }));
  await t.resolves(cluster.client.get(configmaps, { namespace: 'default', name: 'z' }));
  t.strictSame(
    await balsactl('apply -f - -n staging', manifest('Namespace', 'z', 'default')),
    { code: 0, out: 'namespace/z created\n', err: '' },
    'no warning for a kind without namespaces',
  );
});

t.test('a list of over 4 MiB is read, and a closed output ends balsactl quietly', async (t) => {
  const data = { text: 'x'.repeat(900_000) };
  for (const name of 'abcde')
    await cluster.client.create(configmaps, { ...manifest('ConfigMap', name, 'kube-public'), data });
  const words = [join(root, 'dist/balsactl.js'), ...'get configmaps -n kube-public -o json'.split(' ')];
  const env = { ...compileCache, KUBECONFIG: cluster.kubeconfigPath };
  const errors = new Promise((resolve) =>
    execFile(process.execPath, words, { env }, (_error, _out, err) => resolve(err)).stdout.destroy(),
  );
  t.equal(await errors, '');
});
