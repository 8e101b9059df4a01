import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { lacksCapSysResource, usesSystemdCgroups } from '../../../daemon/kubelet/runtime/containerd/config.ts';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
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
const shipped = readFileSync(join(import.meta.dirname, '../../../deploy/containerd.toml'), 'utf8');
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

const flags = [`--container-runtime-endpoint=unix://${socket}`];
const ofNode = (path: string) => node.kubectl(['get', 'node', node.name, '-o', `jsonpath={.status.${path}}`]);
const ofPod = (path: string) => node.kubectl(['get', 'pod', 'one', '-o', `jsonpath={.status.${path}}`]);
const servers = () => node.ownProcesses().filter((pid) => commandLineOf(pid).includes('httpd'));

await t.test("a node moves to the host's containerd, which comes late", async (t) => {
  await node.start(120_000);
  await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default']));
  const spec = { terminationGracePeriodSeconds: 1 };
  const command = ['--command', '--', 'httpd', '-f'];
  await node.kubectl(['run', 'one', '--image=balsa.local/demo', `--overrides=${JSON.stringify({ spec })}`, ...command]);
  await eventually('the pod runs', () => servers().length === 1);
  await node.stop();

  const started = node.start(180_000, flags);
  const cause = await eventually('the API has the cause', async () => {
    const message = await ofNode('conditions[?(@.type=="Ready")].message');
    return message.includes('container runtime is down') && message;
  });
  t.match(cause, socket);
  t.same(servers(), [], 'the pod has stopped in the previous runtime');

  const [program, args] = node.namespace.enter(['containerd', '--config', join(place, 'config.toml')]);
  const containerd = spawn(program, args, { stdio: 'ignore', detached: true });
  t.teardown(async () => {
    await node.stop();
    containerd.kill();
    await once(containerd, 'exit');
  });
  await started;
  t.match(await eventually('the pod runs again', () => node.kubectl(['exec', 'one', '--', 'id', '-u'])), /^0$/m);
  t.match(await ofPod('podIP'), /^10\.244\./, 'with an address from the network that balsad has set up');
  t.equal(servers().length, 1);

  await node.stop();
  renameSync(socket, `${socket}.away`);
  await t.rejects(node.balsad('--clean', '--yes'), /pods of this node still run, and .* cannot be reached/);
  t.ok(existsSync(join(node.dataDir, 'kubelet')));
  renameSync(`${socket}.away`, socket);
  await node.balsad('--clean', '--yes');
  t.same(servers(), [], '--clean finds the runtime without being told');
});
