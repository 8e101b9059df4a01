import type { Cluster } from './cluster.ts';
import { test } from './progress.ts';

/** Hosts that lack what every pod needs. */
export async function unfitHost(cluster: Cluster): Promise<void> {
  const { first } = cluster;
  const readyCondition = (): Promise<string> =>
    cluster.kubectl(
      'get node node-1 -o jsonpath={range.status.conditions[?(@.type=="Ready")]}{.status},{.message}{end}',
    );

  await test('without D-Bus the node is NotReady with the remedy, and notices the repair', async (t) => {
    await first.sh(`set -e
      systemctl stop balsad
      systemctl mask --runtime --now dbus.socket dbus.service
      systemctl start --no-block balsad`);
    await cluster.until(readyCondition, /^False,.*D-Bus: .*install dbus/);
    await cluster.until(() => cluster.unitProperty('StatusText'), /NotReady: .*install dbus/);
    t.match(await first.try('balsactl status'), { code: 1, output: /install dbus/ });
    const pid = await cluster.unitProperty('MainPID');
    await cluster.createPod('waiting');

    await first.sh('systemctl unmask --runtime dbus.socket dbus.service && systemctl start dbus');
    await cluster.until(readyCondition, /^True,/);
    await t.resolves(cluster.kubectl('wait --for=condition=Ready pod/waiting --timeout=300s'));
    t.equal(await cluster.unitProperty('MainPID'), pid);
  });

  await test('without the memory controller the node is NotReady with the remedy', async (t) => {
    await first.powerCycle(['cgroup_disable=memory']);
    await cluster.until(readyCondition, /^False,.*version 2 without memory -> .*cgroup_enable=memory/);
    await cluster.until(() => cluster.unitProperty('StatusText'), /NotReady: .*cgroup_enable=memory/);
    for (const command of ['doctor', 'install'])
      t.match(await first.try(`balsactl ${command}`), { code: 1, output: /cgroup_enable=memory/ }, command);
    t.equal(await cluster.unitProperty('NRestarts'), '0');

    await first.powerCycle();
    await cluster.until(readyCondition, /^True,/);
    await cluster.until(() => cluster.kubectl('exec visitor -- wget -qO- http://web'), /^hello from web-/);
  });
}
