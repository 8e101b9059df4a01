// What add-ons hard-code about a node. The paths and mounts are those of their own manifests and sources.
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { defaultCniBinDir } from '../../../daemon/config/cni-bin-dir.ts';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { onOwnHost } from '../../harness/own-host.ts';
import { createDefaultNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { checkControlApiPage } from './control-api-page.ts';
import { checkK3sPaths, checkNodeLayout, installBesideK3s } from './documented-paths.ts';

requireRoot();

const image = 'balsa.local/demo:v1';
const k3sSocket = '/run/k3s/containerd/containerd.sock';

/** The volumes of one privileged pod that stands for all add-ons. It starts before the pod `web`, which they look at. */
const hostPaths = [
  { path: '/', at: '/hostroot', propagation: 'HostToContainer' },
  { path: '/proc', at: '/host/proc', type: 'Directory' },
  { path: '/run/netns/', propagation: 'HostToContainer' },
  { path: '/var/run/netns', at: '/host/var/run/netns', type: 'DirectoryOrCreate', propagation: 'HostToContainer' },
  { path: '/var/lib/kubelet/pods', type: 'DirectoryOrCreate', propagation: 'Bidirectional' },
  { path: '/var/lib/kubelet/plugins', type: 'Directory', propagation: 'Bidirectional' },
  { path: '/var/lib/kubelet/pods', at: '/host_pods', propagation: 'HostToContainer' },
  { path: '/var/lib/kubelet/plugins_registry', type: 'Directory' },
  { path: '/var/lib/kubelet/device-plugins', type: 'Directory' },
  { path: '/var/lib/kubelet/pod-resources', type: 'Directory' },
  { path: '/var/log/pods', type: 'Directory' },
  { path: '/var/log/containers', type: 'Directory' },
  { path: '/run/xtables.lock', type: 'FileOrCreate' },
  { path: k3sSocket, at: `/host${k3sSocket}` },
  { path: '/run/balsa/containerd', at: '/runtime/sock-dir' },
  { path: '/etc/cni/net.d', at: '/host/etc/cni/net.d', type: 'DirectoryOrCreate' },
  { path: '/opt/cni/bin', at: '/host/opt/cni/bin', type: 'DirectoryOrCreate' },
];

const onHost = 'nsenter -m/host/proc/1/ns/mnt --';
const ctrList = (socket: string): string => `${onHost} $CTR -n k8s.io -a ${socket} containers ls -q | grep $CONTAINER`;

/** Each script runs in that pod and must succeed. POD, CONTAINER and NETNS are the UID, container ID and namespace's inode of `web`. */
const contract: readonly (readonly [addOns: string, expects: string, script: string])[] = [
  [
    'Longhorn',
    "a mount below /var/lib/kubelet in the host's namespace reaches the driver",
    `d=/var/lib/kubelet/plugins/shared; mkdir $d; ${onHost} sh -c "mount -t tmpfs x $d; touch $d/file"; test -e $d/file; umount $d`,
  ],
  [
    'Longhorn',
    "the driver's mount reaches the host",
    `d=/var/lib/kubelet/plugins/own; mkdir $d; mount -t tmpfs x $d; touch $d/file; ${onHost} test -e $d/file; umount $d`,
  ],
  [
    'Longhorn',
    "a process named kubelet tells the kubelet's directory",
    `for f in /host/proc/[0-9]*/cmdline; do cat $f | tr '\\0' ' '; echo; done | grep -x 'kubelet .* --root-dir=/var/lib/kubelet '`,
  ],
  [
    "NVIDIA's DRA driver",
    'a hook in its plugin directory is at that path on the host',
    `touch /var/lib/kubelet/plugins/hook; ${onHost} test -e /var/lib/kubelet/plugins/hook`,
  ],
  [
    'Multus',
    "/var/lib/kubelet is also below a mount of the host's root",
    'test -S /hostroot/var/lib/kubelet/pod-resources/kubelet.sock',
  ],
  ["Multus, NVIDIA's exporter", 'the pod resources API', 'test -S /var/lib/kubelet/pod-resources/kubelet.sock'],
  ["NVIDIA's device plugin", 'the registration socket', 'test -S /var/lib/kubelet/device-plugins/kubelet.sock'],
  ['Velero', "a pod's volume, by UID and name", 'grep saved /host_pods/$POD/volumes/*/data/file'],
  ['Multus', "a later pod's namespace in /run/netns", 'stat -c %i /run/netns/cni-* | grep -x $NETNS'],
  [
    "Istio's CNI, Cilium",
    'that namespace can be entered',
    'nsenter -n$(ls /host/var/run/netns/cni-*) ip address show eth0 | grep $IP/',
  ],
  [
    "Istio's CNI, Falco",
    "a process's cgroup names its pod and container",
    'cat /host/proc/[0-9]*/cgroup 2>/dev/null | grep -E "kubepods.*pod$(echo $POD | tr - .).*$CONTAINER"',
  ],
  ['Cilium, Calico', "the host's lock of iptables", 'test /run/xtables.lock -ef /hostroot/run/xtables.lock'],
  [
    'Falco',
    "the socket at k3s's path is containerd's",
    `test /host${k3sSocket} -ef /hostroot${k3sSocket}; ${ctrList(k3sSocket)}`,
  ],
  [
    "NVIDIA's operator",
    'the socket in a directory of a fixed name',
    `test -S /runtime/sock-dir/containerd.sock; ${ctrList('/run/balsa/containerd/containerd.sock')}`,
  ],
  ['Docker', "the host's own containerd keeps its path", 'test ! -e /hostroot/run/containerd/containerd.sock'],
  ['log collectors', 'the logs by pod', 'grep started /var/log/pods/default_web_$POD/main/0.log'],
  ['log collectors', 'the logs by container', 'grep started /var/log/containers/web_default_main-$CONTAINER.log'],
];

const agent = pod('agent', {
  image,
  hostNetwork: true,
  terminationGracePeriodSeconds: 0,
  container: {
    command: ['sleep', '3600'],
    securityContext: { privileged: true },
    volumeMounts: hostPaths.map(({ path, at, propagation }, i) => ({
      name: `v${i}`,
      mountPath: at ?? path,
      mountPropagation: propagation,
    })),
  },
  volumes: hostPaths.map(({ path, type }, i) => ({ name: `v${i}`, hostPath: { path, type } })),
});

const web = (name: string) =>
  pod(name, {
    image,
    terminationGracePeriodSeconds: 0,
    container: {
      name: 'main',
      command: ['sh', '-c', 'echo saved > /data/file; echo started; exec sleep 3600'],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    },
    volumes: [{ name: 'data', emptyDir: {} }],
  });

if (onOwnHost(t, import.meta.url, 600_000)) {
  const node = createDefaultNode(t);
  // Multus's plugin gets a link in there.
  const cniBinDir = join(node.directory, 'cni-bin');
  cpSync(process.env['BALSA_CNI_BIN_DIR'] ?? defaultCniBinDir(), cniBinDir, { recursive: true });
  node.configure(`--cni-bin-dir=${cniBinDir}`);
  const run = async (object: ReturnType<typeof pod>) => {
    const name = `pod/${object.metadata.name}`;
    await eventually('the pod is created', () => node.apply({ apiVersion: 'v1', kind: 'Pod', ...object }));
    await node.kubectl(['wait', '--for=condition=Ready', name, '--timeout=120s']);
    return JSON.parse(await node.kubectl(['get', name, '-o=json']));
  };
  const inAgent = (script: string) => node.tryKubectl(['exec', 'agent', '--', 'sh', '-exc', script]);

  installBesideK3s(node);

  await t.test('the contract', async (t) => {
    await node.start();
    await run(agent);
    const { metadata, status } = await run(web('web'));
    const variables = Object.entries({
      POD: metadata.uid,
      IP: status.podIP,
      CONTAINER: status.containerStatuses[0].containerID.replace(/.*\//, ''),
      NETNS: (await node.kubectl(['exec', 'web', '--', 'stat', '-Lc%i', '/proc/self/ns/net'])).trim(),
      CTR: execFileSync('sh', ['-c', 'command -v ctr'], { encoding: 'utf8' }).trim(),
    }).map(([name, value]) => `${name}=${value};`);
    for (const [addOns, expects, script] of contract) {
      const { code, stderr } = await inAgent(`${variables.join(' ')} ${script}`);
      t.equal(code, 0, `${addOns}: ${expects}`, { stderr });
    }
  });

  await t.test("the manual's paths for add-ons", async (t) => checkNodeLayout(t));
  await t.test("the manual's clients of the control API", (t) => checkControlApiPage(t, node));
  await t.test("the manual's paths in place of k3s's", (t) => checkK3sPaths(t, node));

  await t.test("Multus: a plugin that delegates to Balsa's network sets pods up", async (t) => {
    await eventually('the plugins', () => ['ptp', 'host-local'].every((name) => existsSync(`/opt/cni/bin/${name}`)));
    const network = JSON.parse(readFileSync('/etc/cni/net.d/05-balsa.conflist', 'utf8'));
    const cniVersion = '0.3.1';
    const ptp = JSON.stringify({ ...network.plugins[0], name: network.name, cniVersion });
    const script = `#!/bin/sh\ntouch "/opt/cni/bin/$CNI_COMMAND"\necho '${ptp}' | CNI_PATH=/opt/cni/bin /opt/cni/bin/ptp\n`;
    writeFileSync('/opt/cni/bin/multus', script, { mode: 0o755 });
    const multus = { cniVersion, name: 'multus', plugins: [{ type: 'multus', delegates: [network] }] };
    writeFileSync('/etc/cni/net.d/00-multus.conflist', JSON.stringify(multus));
    await eventually('the configuration', () => node.tail().includes('new pods get other CNI plugins'));
    const limited = web('limited');
    limited.metadata.annotations = { 'kubernetes.io/ingress-bandwidth': '10M' };
    await run(limited);
    t.ok(existsSync('/opt/cni/bin/ADD'));
    t.match((await inAgent(`${onHost} tc qdisc`)).stdout, /qdisc tbf/, 'Balsa still knows the link of the pod');
    rmSync('/etc/cni/net.d/00-multus.conflist');
  });

  await t.test(
    "NVIDIA's operator: a drop-in is read when containerd is ended, and the socket's names follow",
    async (t) => {
      const state = containerdStateDir(node.dataDir, node.runDir);
      const runtime = join(node.directory, 'nvidia-container-runtime');
      writeFileSync(runtime, '#!/bin/sh\ntouch "$0.ran"\nexec runc "$@"\n', { mode: 0o755 });
      mkdirSync(join(node.dataDir, 'containerd/config.toml.d'));
      writeFileSync(
        join(node.dataDir, 'containerd/config.toml.d/99-nvidia.toml'),
        `version = 3
      [plugins.'io.containerd.cri.v1.runtime'.containerd]
      default_runtime_name = 'nvidia'
      runtimes.nvidia = { runtime_type = 'io.containerd.runc.v2', misspelt = 1, options.BinaryName = '${runtime}' }`,
      );
      process.kill(Number(readFileSync(join(state, 'containerd.pid'), 'utf8')), 'SIGHUP');
      await eventually('the report', () => /99-nvidia\.toml: nvidia\.misspelt\. /.test(node.tail()));
      t.match((await node.balsactl('status')).stdout, 'nvidia.misspelt');
      t.equal(statSync(k3sSocket).ino, statSync(join(state, 'containerd.sock')).ino);
      await run(web('gpu'));
      t.ok(existsSync(`${runtime}.ran`));
    },
  );

  await t.test(
    'Calico, Cilium, Multus: with --disable network, pods use what is installed in /etc/cni and /opt/cni',
    async (t) => {
      await node.stop();
      const plugin = { type: 'own', ipam: { type: 'host-local', subnet: '10.99.0.0/24' } };
      const programs = { own: 'ptp', 'host-local': 'host-local', loopback: 'loopback' };
      for (const [name, program] of Object.entries(programs))
        execFileSync('cp', [join(defaultCniBinDir(), program), join('/opt/cni/bin', name)]);
      writeFileSync(
        '/etc/cni/net.d/00-own.conflist',
        JSON.stringify({ cniVersion: '0.4.0', name: 'own', plugins: [plugin] }),
      );
      node.configure('--disable=network');
      await node.start();
      t.same(readdirSync('/etc/cni/net.d'), ['00-own.conflist']);
      t.match((await run(web('other'))).status.podIP, /^10\.99\.0\./);
    },
  );

  await t.test('--clean leaves none of these paths', async (t) => {
    await node.stop();
    await node.balsad('--clean', '--yes');
    for (const path of ['/var/lib/kubelet', '/run/k3s', '/run/balsa'])
      t.equal(lstatSync(path, { throwIfNoEntry: false }), undefined, path);
    t.same(
      readdirSync('/run/netns').filter((name) => name.startsWith('cni-')),
      [],
    );
  });
}
