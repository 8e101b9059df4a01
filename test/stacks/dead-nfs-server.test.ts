// Linux's own NFS server loses power under a node with the kernel's NFS client and default mount options.
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { projectRoot } from '../../scripts/lib/project-files.ts';
import { withCleanUp } from '../bench/common/clean-up.ts';
import { systemdImage } from '../harness/machines/systemd-machine.ts';
import { umlImage } from '../harness/machines/uml-image.ts';
import { UmlMachine } from '../harness/machines/uml-machine.ts';
import { enterSiteHost, ReplicationSite } from '../rigs/replication/site.ts';

const packages = ['nfs-kernel-server', 'socat'];
const images = { nas: umlImage({ packages }), node: systemdImage(packages) };
await enterSiteHost(import.meta.url);

const timeout = 3_600_000;
t.setTimeout(2 * timeout);

/** Each is a file system of its own to a client. */
const shares = ['shared', 'idle', 'busy'];
const startServer = `set -e
${shares.map((name, index) => `mkdir /srv/${name}; echo kept > /srv/${name}/file; echo '/srv/${name} *(rw,fsid=${index + 1},no_root_squash,no_subtree_check)' >> /etc/exports`).join('\n')}
systemctl unmask nfs-server rpcbind rpcbind.socket
systemctl enable --now nfs-server
sync`;

function podOn(name: string, source: object, script = 'sleep 9000', subPath?: string): object {
  const volumeMounts = [{ name: 'data', mountPath: '/data', subPath }];
  const containers = [{ name, image: 'balsa.local/demo:v1', command: ['sh', '-c', script], volumeMounts }];
  return pod(name, { terminationGracePeriodSeconds: 1, containers, volumes: [{ name: 'data', ...source }] });
}

function claimOf(name: string, source: object): object[] {
  const common = { apiVersion: 'v1', metadata: { name } };
  const terms = { accessModes: ['ReadWriteMany'], storageClassName: '' };
  const size = { storage: '1Gi' };
  return [
    { ...common, kind: 'PersistentVolume', spec: { ...terms, ...source, capacity: size } },
    { ...common, kind: 'PersistentVolumeClaim', spec: { ...terms, volumeName: name, resources: { requests: size } } },
  ];
}

await withCleanUp(async (scope) => {
  const logs = join(projectRoot, 'build/dead-nfs-server');
  rmSync(logs, { recursive: true, force: true });
  mkdirSync(logs, { recursive: true });
  const layout = { machines: 1, hasThreeServers: false, hasSystemd: true, image: images.node };
  const site = new ReplicationSite(scope, { ...layout, dist: join(projectRoot, 'dist'), logs, timeoutMs: 600_000 });
  const nas = new UmlMachine('nas', site.wires, images.nas);
  scope.teardown(() => nas.destroy());
  await Promise.all([site.start(), nas.start().then(() => nas.sh(startServer))]);

  const { server, retry } = site;
  const node = site.machineNamed('m1');
  const share = (name: string) => ({ nfs: { server: nas.namespace.address, path: `/srv/${name}` } });
  const kubectl = (words: string): Promise<string> => server.kubectl(words.split(' '));
  const podsAre = (...names: string[]) =>
    retry(
      `the pods are ${names}`,
      async () => {
        const found = await kubectl('get pods -o jsonpath={.items[*].metadata.name}');
        if (found !== names.join(' ')) throw new Error(found);
        return true;
      },
      2000,
    );
  const ready = (names: string) =>
    retry(`${names} is ready`, () => kubectl(`wait --for=condition=Ready --timeout=20s pod ${names}`));
  const podDirectories = async (): Promise<number> => Number(await node.sh('ls /var/lib/balsa/kubelet/pods | wc -l'));
  const filesAreKept = async (): Promise<boolean> =>
    (await nas.sh('cat /srv/*/file')) === shares.map(() => 'kept').join('\n');

  await t.test(
    'pods that could write wait for a server that is gone, and a forced end takes no write of another pod along',
    { timeout },
    async (t) => {
      await node.sh(`mkdir /srv/nas; mount -t nfs ${nas.namespace.address}:/srv/shared /srv/nas`);
      await server.apply(
        ...claimOf('claim', share('idle')),
        podOn('claimed', { persistentVolumeClaim: { claimName: 'claim' } }, undefined, 'sub'),
        podOn('orphan', share('idle')),
        podOn('sub-path', share('shared'), undefined, 'sub'),
        podOn('host-path', { hostPath: { path: '/srv/nas' } }),
        podOn(
          'stays',
          share('shared'),
          'exec 3> /data/late; until test -e /tmp/go; do sleep 1; done; echo saved >&3; exec 3>&-; sleep 9000',
        ),
        podOn('writer', share('busy'), 'while sleep 1; do date | dd conv=fsync; done > /data/log'),
      );
      await ready('--all');
      await retry('the files are open', () => nas.sh('ls /srv/shared/late /srv/busy/log'));
      await nas.sh('sync');

      await nas.cutPower();
      await kubectl('exec stays -- touch /tmp/go');
      // The calls that measure the volumes now hang, and keep the mounts busy.
      await kubectl('get --raw /api/v1/nodes/m1/proxy/stats/summary');
      await node.sh('systemctl stop balsad');
      t.equal(await node.sh('systemctl show balsad --property=Result --value'), 'success', 'balsad stops in order');
      await kubectl('delete pod orphan --force --grace-period=0');
      await node.sh('systemctl start balsad');
      await kubectl('get --raw /api/v1/nodes/m1/proxy/stats/summary');

      await kubectl('delete pod claimed sub-path host-path writer --wait=false');
      await server.apply(podOn('other', { emptyDir: {} }));
      await t.resolves(ready('other'), 'another pod starts');
      await kubectl('delete pod other --wait=false');
      const advice = () => kubectl('get events --field-selector=involvedObject.name=claimed');
      await retry('the advice', async () => (await advice()).includes('delete the pod with --force'), 2000);
      await podsAre('claimed', 'stays', 'sub-path', 'writer');
      t.equal(await kubectl('get pod claimed -o jsonpath={.status.phase}'), 'Running', 'no replacement may start yet');
      await kubectl('delete pod claimed sub-path --force');
      await podsAre('stays', 'writer');
      await retry('their directories are gone', async () => (await podDirectories()) === 2);
      t.notMatch(await node.sh('cat /proc/mounts'), '/srv/idle');
    },
  );

  await t.test('a pod with unsaved writes stays, and its event has the way out', { timeout }, async (t) => {
    const [command] = await retry(
      'the advice',
      async () => /umount --force .*/.exec(await kubectl('get events --field-selector=involvedObject.name=writer')),
      2000,
    );
    await podsAre('stays', 'writer');
    // It waits in the kernel for minutes, until the client gives up its session.
    await node.sh(`setsid ${command} > /dev/null 2>&1 &`);
    const state = () => kubectl('get pod writer --ignore-not-found -o jsonpath={.status.containerStatuses[0].state}');
    await t.resolves(
      retry('its end', async () => !(await state()).includes('running'), 2000),
      'the command ends it',
    );
    await kubectl('delete pod writer --force --ignore-not-found');
    await podsAre('stays');
  });

  await t.test('the server comes back', { timeout }, async (t) => {
    await nas.powerOn();
    const late = await retry('the late write', () => nas.sh('cat /srv/shared/late'), 5000);
    t.equal(late, 'saved', 'the pod that stayed has lost nothing');
    t.ok(await filesAreKept());
  });

  await t.test('the node reboots without the server', { timeout }, async (t) => {
    await nas.sh('sync');
    await nas.cutPower();
    await t.resolves(node.reboot());
    await nas.powerOn();
    await retry('the pod runs again', () => kubectl('exec stays -- cat /data/file'), 5000);
  });

  await t.test('an uninstall does not wait for the server, and deletes nothing on it', { timeout }, async (t) => {
    await server.apply(podOn('last', share('idle'), undefined, 'sub'));
    await ready('last');
    await nas.sh('sync');
    await nas.cutPower();
    await node.sh('balsactl uninstall --clean --yes', timeout);
    t.notMatch(await node.sh('cat /proc/mounts'), /kubelet/);
    await nas.powerOn();
    t.ok(await filesAreKept());
  });
});
