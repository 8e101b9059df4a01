import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { QemuMachine } from '../../harness/machines/qemu-machine.ts';
import type { Cluster } from './cluster.ts';
import { nfsOutage } from './nfs-outage.ts';
import { test } from './progress.ts';
import { unfitHost } from './unfit-host.ts';

const workload = join(import.meta.dirname, 'workload.yaml');

/** What that machine is answered there over HTTP: it has no curl. */
const get = (machine: QemuMachine, address: string, port: number): Promise<string> =>
  machine.sh(
    `bash -c "exec 3<>/dev/tcp/${address}/${port}; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; timeout 60 cat <&3"`,
  );

/** What a node of a Debian package goes through: pods, restarts, an upgrade, a reboot, and its removal. */
export async function lifeOfNode(cluster: Cluster, archive: string, directory: string): Promise<void> {
  const kubectl = (args: string, input?: string): Promise<string> => cluster.kubectl(args, input);
  const { first } = cluster;
  const property = (name: string): Promise<string> => cluster.unitProperty(name);
  const ready = (): Promise<string> => cluster.until(() => kubectl('get node node-1 --no-headers'), /^node-1 +Ready /);
  const others = cluster.machines.slice(1);
  const webReady = (): Promise<string> => cluster.until(() => kubectl('get deployment web --no-headers'), / 2\/2 /);
  /** What a process of the node's sees: files of a pod's cgroup, or of its container's. */
  const cgroupOf = async (pod: string, part: '' | 'container'): Promise<(file: string) => Promise<string>> => {
    const uid = await kubectl(`get pod ${pod} -o jsonpath={.metadata.uid}`);
    const id = await kubectl(`get pod ${pod} -o jsonpath={.status.containerStatuses[0].containerID}`);
    const below = part === '' ? '' : `/cri-containerd-${id.replace('containerd://', '')}.scope`;
    const directory = `/sys/fs/cgroup/kubepods.slice/kubepods-*.slice/kubepods-*-pod${uid.replaceAll('-', '_')}.slice`;
    const node = await kubectl(`get pod ${pod} -o jsonpath={.spec.nodeName}`);
    const machine = cluster.machines.find(({ name }) => name === node);
    return (file) => machine.sh(`cat ${directory}${below}/${file}`);
  };

  await test('systemd looks after balsad as the unit says', async (t) => {
    t.equal(await property('ActiveState'), 'active');
    t.equal(await property('StatusText'), 'node node-1 is Ready');
    t.not(await property('WatchdogTimestampMonotonic'), '0');
    const { code, output } = await first.try('balsactl doctor');
    t.equal(code, 0, output);
  });

  await test('pods run with the limits they have, each and as a whole', async (t) => {
    await kubectl('apply -f -', readFileSync(workload, 'utf8'));
    await webReady();
    const web = await kubectl('get pods -l app=web -o jsonpath={.items[0].metadata.name}');
    const container = await cgroupOf(web, 'container');
    t.equal(await container('memory.max'), String(64 << 20));
    t.equal(await container('memory.oom.group'), '1');
    t.equal(await container('cpu.max'), '50000 100000');
    const pod = await cgroupOf(web, '');
    t.equal(await pod('memory.max'), String(64 << 20));
    t.equal(await pod('cpu.max'), '50000 100000');
    t.equal(await pod('cpu.weight'), '17');
    t.equal(await first.sh('cat /sys/fs/cgroup/kubepods.slice/kubepods-besteffort.slice/cpu.weight'), '1');
  });

  await test('a container that takes more memory than it may is ended', async (t) => {
    const state = await cluster.until(
      () => kubectl('get pod greedy -o jsonpath={.status.containerStatuses[0].state.terminated}'),
      /exitCode/,
    );
    t.match(JSON.parse(state), { exitCode: 137, reason: 'OOMKilled' });
  });

  await test('the unit withholds no capability from pods', async (t) => {
    const command = ['grep', 'CapEff', '/proc/self/status'];
    const securityContext = { capabilities: { add: ['ALL'] } };
    await cluster.createPod('capable', { command, securityContext }, { restartPolicy: 'Never' });
    t.equal(
      await cluster.until(() => kubectl('logs capable'), /^CapEff/),
      await first.sh('grep CapEff /proc/1/status'),
    );
  });

  await test('pods find each other by name', async (t) => {
    await kubectl('wait --for=condition=Ready pod/visitor --timeout=600s');
    t.match(await kubectl('exec visitor -- wget -qO- http://web.default.svc.cluster.local'), /^hello from web-/);
    const address = await kubectl('get service web -o jsonpath={.spec.clusterIP}');
    for (const machine of cluster.machines)
      t.match(await get(machine, address, 80), /^hello from web-/m, `from ${machine.name} itself`);
  });

  await test('each node runs pods, and reaches those of the others', async (t) => {
    const rows = await kubectl(
      'get pods -l app=web -o jsonpath={range.items[*]}{.metadata.name},{.spec.nodeName},{.status.podIP};{end}',
    );
    const pods = rows.split(';').flatMap((row) => {
      const [name, node, address] = row.split(',');
      return name && node && address ? [{ name, node, address }] : [];
    });
    t.equal(new Set(pods.map(({ node }) => node)).size, Math.min(cluster.machines.length, pods.length));
    for (const machine of cluster.machines)
      for (const { name, node, address } of pods)
        t.match(
          await get(machine, address, 8080),
          new RegExp(`^hello from ${name}`, 'm'),
          `${machine.name} to ${node}`,
        );
  });

  await test('kubectl top knows what nodes and pods use', async (t) => {
    t.match(await cluster.until(() => kubectl('top node --no-headers'), /^node-1 +\d+m/), /Mi/);
    t.match(await cluster.until(() => kubectl('top pod --no-headers'), /^web-/m), /^visitor +\d+m +\d+Mi/m);
  });

  for (const machine of others.reverse())
    await test(`${machine.name} leaves the cluster for good`, async (t) => {
      t.match(await machine.sh('balsad leave --leave-volumes --yes', 1_800_000), /has left the cluster/);
      t.notMatch(await kubectl('get nodes -o name'), new RegExp(machine.name));
      const state = () => machine.sh('systemctl show balsad --property=ActiveState --value');
      await cluster.until(state, /^failed$/);
      await webReady();
    });

  const containers = (): Promise<string> =>
    kubectl('get pods -o jsonpath={range.items[*]}{.metadata.name}={.status.containerStatuses[0].containerID};{end}');

  await test('the watchdog replaces a balsad that stands still', async (t) => {
    const pid = await property('MainPID');
    await first.sh(`kill -STOP ${pid}`);
    await cluster.until(() => property('MainPID'), new RegExp(`^(?!(${pid}|0)$)`));
    t.match(await first.sh('journalctl -u balsad --no-pager -n 200'), /Watchdog timeout/);
    await cluster.until(() => property('ActiveState'), /^active$/, 1_800_000);
  });

  await test('an upgrade leaves balsad and its options alone until it is restarted', async (t) => {
    const pid = await property('MainPID');
    const options = await first.sh('cat /etc/default/balsad');
    const next = join(directory, 'next');
    execFileSync('dpkg-deb', ['-R', archive, next]);
    const control = join(next, 'DEBIAN/control');
    writeFileSync(control, readFileSync(control, 'utf8').replace(/^Version: .*/m, '$&+next'));
    execFileSync('dpkg-deb', ['-Zzstd', '-b', next, `${next}.deb`], { stdio: 'ignore' });
    await first.upload(readFileSync(`${next}.deb`), '/tmp/next.deb');
    const said = await first.sh('DEBIAN_FRONTEND=noninteractive apt-get install -y /tmp/next.deb', 1_800_000);
    t.match(said, /upgraded from .*finish with: systemctl restart balsad/);
    t.equal(await property('MainPID'), pid);
    t.equal(await first.sh('cat /etc/default/balsad'), options);
    const before = await containers();
    await first.sh('systemctl restart balsad', 1_800_000);
    await ready();
    t.equal(await containers(), before, 'pods live on while balsad restarts');
  });

  await test('--stop-all stops the unit and its pods, and keeps their data', async (t) => {
    await kubectl('exec -i visitor -- tee /claim/file /scratch/file', 'kept');
    await first.sh('balsad --stop-all');
    t.notMatch(await first.sh('ps -eo args'), /balsa|containerd|haproxy|pause/);
    t.notMatch(await first.sh('cat /proc/mounts; nft list tables'), /balsa|netns\//);
    t.equal(await property('ActiveState'), 'inactive');
    await first.sh('systemctl start balsad');
    await cluster.until(() => kubectl('exec visitor -- cat /claim/file /scratch/file'), /^keptkept$/);
    await cluster.until(() => kubectl('exec visitor -- wget -qO- http://web'), /^hello from web-/);
  });

  await nfsOutage(cluster);

  await test('after a reboot everything is as it was', async (t) => {
    const before = await first.sh('cat /proc/sys/kernel/random/boot_id');
    const began = Date.now();
    await first.try('systemctl reboot');
    await first.booted(before);
    t.comment(`up again after ${Math.round((Date.now() - began) / 1000)} s`);
    await cluster.until(() => property('ActiveState'), /^active$/, 1_800_000);
    await ready();
    await webReady();
    await kubectl('wait --for=condition=Ready pod/visitor --timeout=900s');
    t.match(await kubectl('exec visitor -- wget -qO- http://web'), /^hello from web-/);
  });

  await unfitHost(cluster);

  await test('uninstall and purge leave nothing', async (t) => {
    await first.sh('balsactl uninstall --clean --yes && apt-get purge -y balsa', 1_800_000);
    // The Vagrantfile's token is the administrator's file. This fails if it is gone, or if anything lies beside it.
    await first.sh('rm /etc/balsa/server-token && rmdir /etc/balsa');
    const left =
      await first.sh(`find / -xdev -name '*balsa*' -not -path '/proc/*' -not -path '/tmp/*' -not -name Choibalsan
      nft list tables; ls -d /sys/fs/cgroup/kubepods* 2>/dev/null; grep -E 'balsa|netns' /proc/mounts
      ps -eo args | grep -E 'balsad|containerd-shim|haproxy.*balsa' | grep -v grep
      ip -br link | grep -vE '^(lo|eth[01]) '; systemctl list-units --all --plain --no-legend '*kube*' '*balsa*'; true`);
    t.equal(left, '');
  });
}
