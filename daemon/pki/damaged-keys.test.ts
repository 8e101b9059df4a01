import { createPrivateKey, sign, verify, X509Certificate } from 'node:crypto';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { contentsOf, eachDamage } from '../lib/testing/file-damage.ts';
import { leafRows } from './layout.ts';
import { loadOrCreatePki } from './pki.ts';

const root = t.testdir();
const config = configFromArguments(['--data-dir', join(root, 'data'), '--node-name', 'n1', '--node-ip', '10.9.8.7']);
const [directory, intact] = [join(config.dataDir, 'pki'), join(root, 'intact')];
const first = await loadOrCreatePki(config);
const kubeconfig = join(config.dataDir, 'admin.kubeconfig');
writeFileSync(kubeconfig, '');
cpSync(directory, intact, { recursive: true });

const data = Buffer.from('data');
const signsFor = (key, publicKey) => verify('sha256', data, publicKey, sign('sha256', data, createPrivateKey(key)));

t.test('a server with one damaged file has working keys of its own cluster, or names the file', async (t) => {
  // All leaves take the same path, so one of them stands for the rest.
  const isOtherLeaf = (path) => leafRows.slice(1).some(({ name }) => path.startsWith(`${name}.`));
  for (const { path, title } of eachDamage(intact, directory, { except: isOtherLeaf })) {
    const before = contentsOf(directory);
    const pki = await loadOrCreatePki(config).catch((error) => {
      t.match(error.message, join(directory, path), `${title}: is named`);
      t.strictSame(contentsOf(directory), before, `${title}: nothing is replaced`);
    });
    if (pki === undefined) continue;
    const { cas, leaves, serviceAccount } = pki;
    const checks = [
      ...Object.keys(cas).map((name) => signsFor(cas[name].key, first.cas[name].cert)),
      signsFor(serviceAccount.privateKey, first.serviceAccount.publicKey),
      signsFor(first.serviceAccount.privateKey, serviceAccount.publicKey),
      signsFor(leaves.apiserver.key, leaves.apiserver.cert),
      new X509Certificate(leaves.apiserver.cert).verify(new X509Certificate(first.cas.ca.cert).publicKey),
    ];
    t.equal(checks.indexOf(false), -1, `${title}: heals`);
  }
});

t.test('a server that has lost all its keys gets new ones only on request', async (t) => {
  rmSync(directory, { recursive: true });
  await t.rejects(loadOrCreatePki(config), { message: new RegExp(`are missing.*remove ${kubeconfig}$`) });
  rmSync(kubeconfig);
  t.not((await loadOrCreatePki(config)).cas.ca.key, first.cas.ca.key);
});
