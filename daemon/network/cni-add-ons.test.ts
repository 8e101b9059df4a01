import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import t from 'tap';
import { pods } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { until } from '../lib/testing/eventually.ts';
import { startCniAddOns, withdrawFromCniAddOns } from './cni-add-ons.ts';
import { ipamDirOf, ownCniConfDir, writeCniConfig } from './cni-config.ts';

const logger = pino({ level: 'silent' });
const read = (file) => JSON.parse(readFileSync(file, 'utf8'));

/** A host on which another cluster has left a configuration. */
async function startHost(t, graceMs?: number) {
  // The watchers stop before the directory goes.
  t.teardown(() => Promise.all([addOns.stop(), informers.stop()]));
  const root = t.testdir({
    own: { ptp: '', portmap: '' },
    opt: { multus: 'multus', 'multus-shim': '', 'istio-cni': '' },
    etc: { '10-flannel.conflist': '{"name": "cbr0", "plugins": [{"type": "flannel"}]}' },
  });
  const [dataDir, cniBinDir, opt, etc] = ['data', 'own', 'opt', 'etc'].map((name) => join(root, name));
  const directories = { dataDir, cniBinDir, externalCniBinDir: opt, externalCniConfDir: etc };
  const confDir = ownCniConfDir(dataDir);
  const configure = (mtu) => writeCniConfig({ confDir, ipamDir: ipamDirOf(dataDir), podCidrs: ['10.244.0.0/24'], mtu });
  await configure(1500);
  const client = new FakeClient();
  const informers = createSharedInformers(client, logger);
  const options = { directories, pods: informers.informer(pods), graceMs, logger };
  await informers.start();
  let addOns = await startCniAddOns(options);
  const key = { namespace: 'default', name: 'installer' };
  const copy = join(etc, '05-balsa.conflist');
  /** What the runtime reads. The first file may be removed between the listing and the read. */
  function inEffect() {
    const file = join(confDir, readdirSync(confDir).sort()[0]);
    try {
      return read(file);
    } catch (error) {
      if (error.code !== 'ENOENT') throw error;
      return inEffect();
    }
  }
  return {
    directories,
    copy,
    configure,
    inEffect,
    problem: () => addOns.problem(),
    write: (name, config) => writeFileSync(join(etc, name), JSON.stringify(config)),
    uses: (types) => until(() => `${inEffect().plugins.map(({ type }) => type)}` === types),
    async install() {
      await client.create(pods, { metadata: key, spec: { volumes: [{ name: 'cni', hostPath: { path: `${etc}/` } }] } });
      await until(() => existsSync(copy) && existsSync(join(opt, 'ptp')));
    },
    uninstall: () => client.delete(pods, key),
    async restart() {
      await addOns.stop();
      addOns = await startCniAddOns(options);
    },
  };
}

const thin = (delegate) => ({ name: 'multus-cni-network', plugins: [{ type: 'multus', delegates: [delegate] }] });

t.test('thin Multus is in effect while its pod exists, with the current network', async (t) => {
  const host = await startHost(t, 1);
  const { cniBinDir, externalCniConfDir } = host.directories;
  t.same(readdirSync(externalCniConfDir), ['10-flannel.conflist']);
  await host.install();
  host.write('00-multus.conflist', thin(read(host.copy)));
  await host.uses('multus');
  t.equal(readFileSync(join(cniBinDir, 'multus'), 'utf8'), 'multus');
  await host.configure(1450);
  await until(() => host.inEffect().plugins[0].delegates[0].plugins[0].mtu === 1450);

  await host.uninstall();
  await until(() => !existsSync(host.copy));
  await host.uses('ptp,portmap');
  t.same(readdirSync(cniBinDir), ['portmap', 'ptp']);
  t.same(readdirSync(externalCniConfDir), ['00-multus.conflist', '10-flannel.conflist']);
});

t.test('thick Multus stays in effect between two of its pods, also across a restart', async (t) => {
  const host = await startHost(t);
  await host.install();
  host.write('00-multus.conf', { type: 'multus-shim', clusterNetwork: '/host/etc/cni/net.d/05-balsa.conflist' });
  await host.uses('multus-shim');
  t.same(host.inEffect().plugins, [{ type: 'multus-shim', delegates: [read(host.copy)] }]);
  await host.uninstall();
  await host.restart();
  await host.configure(1450);
  await until(() => read(host.copy).plugins[0].mtu === 1450);
  t.equal(host.inEffect().plugins[0].type, 'multus-shim');
  rmSync(join(host.directories.externalCniConfDir, '00-multus.conf'));
  await host.uses('ptp,portmap');
});

t.test('a chained plugin stays when the network changes', async (t) => {
  const host = await startHost(t);
  await host.install();
  const copy = read(host.copy);
  host.write('05-balsa.conflist', { ...copy, plugins: [...copy.plugins, { type: 'istio-cni' }] });
  await host.uses('ptp,portmap,istio-cni');
  await host.configure(1450);
  await until(() => host.inEffect().plugins[0].mtu === 1450);
  t.match(read(host.copy).plugins, [{ mtu: 1450 }, { type: 'portmap' }, { type: 'istio-cni' }]);
});

t.test('a configuration that cannot be used is reported, and changes nothing', async (t) => {
  const host = await startHost(t);
  await host.install();
  symlinkSync('gone', join(host.directories.cniBinDir, 'multus'));
  for (const [config, problem] of [
    [thin({ name: 'cbr0' }), /00-other.conflist does not build on Balsa's pod network/],
    [{ type: '../multus', clusterNetwork: 'balsa' }, /00-other.conflist is not a CNI configuration/],
    [{ type: 'absent', clusterNetwork: 'balsa' }, /the plugin absent is not in/],
    [{ type: 'multus', clusterNetwork: 'balsa' }, /cannot link the plugin multus .* --cni-bin-dir .*\/opt$/],
  ]) {
    host.write('00-other.conflist', config);
    await host.restart();
    await until(() => problem.test(host.problem()));
    t.equal(host.inEffect().plugins[0].type, 'ptp');
  }
});

t.test("another node's copy is not removed", async (t) => {
  const host = await startHost(t);
  await host.install();
  await withdrawFromCniAddOns({ ...host.directories, dataDir: join(host.directories.dataDir, 'other') });
  t.ok(existsSync(host.copy));
});
