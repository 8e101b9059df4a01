import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readlinkSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Node } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { shieldHost, Testbed } from '../../../bench/common/testbed.ts';
import { createCgroupRoot, startKubelet, startRuntime } from '../../../bench/node/kubelet.ts';
import { write } from '../../../harness/files.ts';
import { leaveHybridCgroups } from '../../../harness/hybrid-cgroups.ts';
import type { TestNode } from '../../../harness/test-node.ts';
import { readObjects } from './cases.ts';
import { type CriCalls, startCriRelay } from './cri-relay.ts';
import { buildImages } from './images.ts';
import { type ProbeRequests, startProbeTarget } from './probe-target.ts';

export type Side = 'balsa' | 'kubelet';

/** One node with either kubelet, on a server of Balsa's. */
export interface Lab {
  readonly client: ApiClient;
  readonly node: Node;
  /** Holds all files of the node. */
  readonly directory: string;
  /** The node's namespaces, as the links in /proc/PID/ns name them. */
  readonly namespaces: readonly string[];
  readonly calls: CriCalls;
  readonly probes: ProbeRequests;
  /** Kills the kubelet with SIGKILL, runs `meanwhile`, and starts it again. */
  killAndRestart(meanwhile: () => Promise<void>): Promise<void>;
}

export interface LabOptions {
  /** Runs before the kubelet starts. Returns more settings: for upstream's configuration, and the same as Balsa's flags. */
  readonly prepare?: (host: TestNode) => Promise<{ readonly kubelet: object; readonly balsa: readonly string[] }>;
}

/** What hostPath and local volumes name. */
export const hostPaths = '/var/lib/oracle';

const nodeFiles = {
  '/etc/resolv.conf': 'nameserver 10.77.0.1\nsearch node.example second.example.\noptions timeout:2\n',
  '/etc/hosts': '127.0.0.1 localhost\n10.77.0.1 switch\n',
};

/** Gives this process's mount namespace the files that are the same for both kubelets, on every machine. */
function prepareFiles(scope: Scope): void {
  const mount = (target: string, ...args: string[]): void => {
    execFileSync('mount', [...args, target]);
    scope.teardown(() => void execFileSync('umount', ['--lazy', target]));
  };
  process.umask(0o022);
  shieldHost(scope);
  for (const [path, content] of Object.entries(nodeFiles)) {
    write(join('/var/lib', path), content);
    mount(path, '--bind', join('/var/lib', path));
  }
  // A user namespace can mount /proc only if one without `shieldHost`'s mounts on it exists.
  mkdirSync('/var/lib/proc');
  mount('/var/lib/proc', '-t', 'proc', 'proc');
  mkdirSync(hostPaths);
  mount(hostPaths, '--make-shared', '-t', 'tmpfs', '-o', 'mode=755,size=8m', 'oracle');
  for (const name of ['directory', 'local', 'shared', 'ephemeral', 'root-matches', 'nested'])
    write(join(hostPaths, name, 'file'), `${name}\n`);
  execFileSync('chgrp', ['2000', join(hostPaths, 'root-matches')]);
  chmodSync(join(hostPaths, 'root-matches'), 0o2775);
  mkdirSync(join(hostPaths, 'nested/mount'));
  mount(join(hostPaths, 'nested/mount'), '-t', 'tmpfs', '-o', 'size=1m', 'oracle');
}

/** Resolves when the node is Ready and all that the pods refer to exists. Call it in a private network. */
export async function startLab(scope: Scope, side: Side, { prepare }: LabOptions = {}): Promise<Lab> {
  const runtime = process.env['BALSA_TEST_RUNTIME'] ?? 'runc';
  if (runtime === 'crun') leaveHybridCgroups();
  prepareFiles(scope);
  if (side === 'kubelet') createCgroupRoot(scope);
  const testbed = new Testbed(scope);
  const probes = await startProbeTarget(scope);
  // An infeasible resize must reach the kubelet.
  const server = await testbed.startServer(['--disable-admission-plugins=PodResizeValidator']);
  const { client } = server;
  const host = testbed.host('node');
  // The root of a user namespace must reach its container's files.
  chmodSync(host.directory, 0o755);
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: readObjects() });
  const [socket] = await Promise.all([
    buildImages(host.directory).then((images) => startRuntime(host, [images], runtime)),
    host.kubectl([`--kubeconfig=${server.kubeconfig}`, 'create', '-f', '-'], { input }),
  ]);
  const relay = join(host.runDir, 'relay.sock');
  const calls = await startCriRelay(scope, relay, socket);
  const containerRuntimeEndpoint = `unix://${relay}`;
  const settings = await prepare?.(host);
  /** Returns how to kill it. */
  async function start(): Promise<() => Promise<void>> {
    if (side === 'kubelet') {
      const kubelet = await startKubelet(host, server, socket, {
        containerRuntimeEndpoint,
        allowedUnsafeSysctls: ['net.core.somaxconn'],
        ...settings?.kubelet,
      });
      return () => kubelet.stop();
    }
    await host.start(300_000, [
      ...server.joinFlags,
      `--container-runtime-endpoint=${containerRuntimeEndpoint}`,
      '--allowed-unsafe-sysctls=net.core.somaxconn',
      '--pod-logs-dir=/var/log/pods',
      ...(settings?.balsa ?? []),
    ]);
    return () => host.kill();
  }
  let kill = await start();
  const killAndRestart: Lab['killAndRestart'] = async (meanwhile) => {
    await kill();
    await meanwhile();
    kill = await start();
  };
  write(join(host.dataDir, 'kubelet/seccomp/allow.json'), '{"defaultAction":"SCMP_ACT_ALLOW"}');
  await eventually('the claims are bound', async () =>
    (await client.list(persistentvolumeclaims)).items.every(({ status }) => status?.phase === 'Bound'),
  );
  const node = await eventually('the node has no taint', async () => {
    const node = await client.get(nodes, { name: host.name });
    return !node.spec?.taints?.length && node;
  });
  const namespaces = [
    `net:[${statSync(`/run/netns/${host.name}`).ino}]`,
    ...['ipc', 'pid', 'user', 'uts'].map((name) => readlinkSync(`/proc/self/ns/${name}`)),
  ];
  return { client, node, directory: host.directory, namespaces, calls, probes, killAndRestart };
}
