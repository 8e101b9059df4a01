import type { Cluster } from './cluster.ts';
import { test } from './progress.ts';

const server = '192.168.57.2';

/**
 * The kernel's NFS server, in a network namespace of the machine. With root_squash, no kubelet could make the pods'
 * subPaths. The default grace time would only add 80 s of waiting.
 */
const startServer = `set -e
ip netns add nas
ip link add nas type veth peer name eth0 netns nas
ip address add 192.168.57.1/24 dev nas
ip link set nas up
ip -n nas address add ${server}/24 dev eth0
ip -n nas link set eth0 up
ip -n nas link set lo up
mkdir -p /srv/share
ip netns exec nas sh -ec 'mount -t nfsd nfsd /proc/fs/nfsd
  exportfs -o rw,fsid=0,no_root_squash,no_subtree_check 192.168.57.0/24:/srv/share
  rpc.mountd -N 2 -N 3
  rpc.nfsd -N 3 --grace-time 10'`;
const removeServer = `set -e
mountd=$(ip netns pids nas)
nsenter --target "$mountd" --net --mount rpc.nfsd 0
kill "$mountd"
ip link delete nas
ip netns delete nas`;
const cutServerOff = `ip -n nas address flush dev eth0`;
const bringServerBack = `ip -n nas address replace ${server}/24 dev eth0`;

const share = { nfs: { server, path: '/' } };
const disk = { hostPath: { path: '/srv/disk', type: 'DirectoryOrCreate' } };

/** Pods on a hard NFS mount whose server stops answering. */
export async function nfsOutage(cluster: Cluster): Promise<void> {
  const { first } = cluster;
  const create = (name: string, source: object): Promise<string> =>
    cluster.createPod(
      name,
      { volumeMounts: [{ name: 'data', mountPath: '/data', subPath: name }] },
      { volumes: [{ name: 'data', ...source }] },
    );
  const ready = (names: string): Promise<string> =>
    cluster.kubectl(`wait --for=condition=Ready --timeout=300s pod ${names}`);

  await test('an NFS server that goes away harms only the pods of its share', async (t) => {
    await first.sh(startServer);
    await create('media', share);
    await ready('media');
    await cluster.kubectl('exec -i media -- tee /data/file', 'kept');
    t.equal(await first.sh('cat /srv/share/media/file'), 'kept');

    await first.sh(cutServerOff);
    await create('late', share);
    for (let scrape = 0; scrape < 5; scrape++)
      t.match(await cluster.kubectl('get --raw /api/v1/nodes/node-1/proxy/stats/summary'), /"visitor"/);
    await create('other', disk);
    await t.resolves(ready('other'), 'another pod starts');
    await t.resolves(cluster.kubectl('logs other'), 'and has logs');

    await first.sh('systemctl stop balsad');
    t.equal(await cluster.unitProperty('Result'), 'success', 'balsad stops in order');
    await first.sh('systemctl start balsad');
    await create('after', disk);
    await t.resolves(ready('after'), 'pods start after its restart');
    await t.resolves(cluster.kubectl('delete pod other after --timeout=300s'), 'and end');
    await cluster.until(() => cluster.kubectl('get events --field-selector=involvedObject.name=late'), /FailedMount/);

    await first.sh(bringServerBack);
    await t.resolves(ready('late media'), 'the pod that waited starts when the server is back');
    t.equal(await cluster.kubectl('exec media -- cat /data/file'), 'kept');
  });

  await test('--stop-all does not wait for an NFS server that is away', async (t) => {
    await first.sh(cutServerOff);
    await t.resolves(first.sh('balsad --stop-all'));
    t.notMatch(await first.sh('cat /proc/mounts'), /kubelet\/pods/);
    await first.sh(`${bringServerBack}; systemctl start balsad`);
    await cluster.until(() => cluster.kubectl('exec media -- cat /data/file'), /^kept$/);
    await cluster.kubectl('delete pod media late --timeout=300s');
    t.equal(await first.sh('cat /srv/share/media/file'), 'kept');
    await first.sh(removeServer);
  });
}
