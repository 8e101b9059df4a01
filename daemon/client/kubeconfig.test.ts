import { join } from 'node:path';
import t from 'tap';
import { listedKubeconfigs, readKubeconfig, writeKubeconfig } from './kubeconfig.ts';

t.test('what is written is read again, each server by its own address too', async (t) => {
  const credentials = { ca: 'CA', cert: 'CERT', key: 'KEY' };
  const servers = ['https://10.0.0.1:6443', 'https://10.0.0.2:6443'];
  for (const context of [
    { server: 'https://10.0.0.1:6443', ...credentials },
    { server: 'https://10.0.0.1:6443', servers, ...credentials },
    { server: 'https://10.0.0.9:6443', servers, ...credentials },
  ]) {
    const text = writeKubeconfig('balsa', 'admin', context);
    t.same(readKubeconfig(join(t.testdir({ file: text }), 'file')), context);
    if ('servers' in context) t.match(text, 'name: balsa-10.0.0.1\n');
  }
});

t.test('a certificate that was pasted without base64 is named with its line', async (t) => {
  const config = `current-context: c
contexts: [{name: c, context: {cluster: k, user: u}}]
users: [{name: u}]
clusters:
- name: k
  cluster: {certificate-authority-data: -----BEGIN CERTIFICATE-----}`;
  t.throws(
    () => readKubeconfig(`${t.testdir({ config })}/config`),
    /config:6: certificate-authority-data is not base64/,
  );
});

t.test('several files are merged as by kubectl', async (t) => {
  const root = t.testdir({
    first: `contexts: [{name: c, context: {cluster: k, user: u, namespace: shop}}]
users: [{name: u, user: {token: first}}]`,
    second: 'current-context: c',
    sub: {
      'ca.crt': 'CA',
      third: `current-context: d
contexts: [{name: c, context: {cluster: other}}, {name: d, context: {cluster: k, user: u}}]
users: [{name: u, user: {token: third}}]
clusters: [{name: k, cluster: {server: 'https://k', certificate-authority: ca.crt}}]`,
    },
  });
  const files = ['first', 'second', 'sub/third'].map((name) => join(root, name));
  const common = { server: 'https://k', ca: 'CA', token: 'first' };
  t.same(readKubeconfig(files), { ...common, namespace: 'shop' });
  t.same(readKubeconfig(files, 'd'), common);
});

t.test('a path of KUBECONFIG below a file is an error, so the next cluster does not take its place', async (t) => {
  const directory = t.testdir({ config: '', other: '' });
  const listed = (first: string) => listedKubeconfigs({ KUBECONFIG: `${directory}/${first}:${directory}/other` });
  t.same(listed('absent'), [join(directory, 'other')]);
  t.throws(() => listed('config/staging'), { code: 'ENOTDIR' });
});
