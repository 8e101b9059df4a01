import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { lacksCapSysResource, usesSystemdCgroups } from '../../../daemon/kubelet/containerd-config.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

/** A containerd that the host has already, with Debian's configuration and the file that the package ships for it. */
requireRoot();
t.setTimeout(300_000);

const node = createTestNode(t);
const place = join(node.directory, 'host');
const socket = join(node.runDir, 'host.sock');
mkdirSync(node.runDir, { recursive: true });
mkdirSync(join(place, 'conf.d'), { recursive: true });

// Where it runs matters to this host alone: as root without all capabilities, and without leaving network namespaces in /run/netns.
const shipped = readFileSync(fileURLToPath(new URL('../../../deploy/containerd.toml', import.meta.url)), 'utf8');
writeFileSync(
  join(place, 'conf.d/balsa.toml'),
  shipped
    .replaceAll('/var/lib/balsa', node.dataDir)
    .replace('SystemdCgroup = true', `SystemdCgroup = ${usesSystemdCgroups()}`)
    .replace(
      '  sandbox_image',
      `  restrict_oom_score_adj = ${lacksCapSysResource()}\n  netns_mounts_under_state_dir = true\n$&`,
    ),
);
writeFileSync(
  join(place, 'config.toml'),
  `version = 2
root = "${place}/root"
state = "${node.runDir}/host"
imports = ["${place}/conf.d/*.toml"]
[grpc]
  address = "${socket}"
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  conf_dir = "/etc/cni/net.d"
`,
);

await t.test('pods run in the containerd of the host', async (t) => {
  const [program, args] = node.namespace.enter(['containerd', '--config', join(place, 'config.toml')]);
  const containerd = spawn(program, args, { stdio: 'ignore', detached: true });
  t.teardown(async () => {
    await node.stop();
    containerd.kill();
    await once(containerd, 'exit');
  });
  await node.start(120_000, [`--container-runtime-endpoint=unix://${socket}`]);
  await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default']));
  await node.kubectl(['run', 'one', '--image=balsa.local/demo']);
  await node.kubectl(['wait', '--for=condition=Ready', 'pod/one', '--timeout=90s']);
  t.match(await node.kubectl(['exec', 'one', '--', 'id', '-u']), /^0$/m);
  const address = await node.kubectl(['get', 'pod', 'one', '-o', 'jsonpath={.status.podIP}']);
  t.match(address, /^10\.244\./, 'with an address from the network that balsad has set up');
});
