// One cluster for all trials: a server on crun, an agent on runc, and an agent for each component that is stopped.
import { execFileSync } from 'node:child_process';
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { certificate, type TestingPair } from '../../../daemon/api/testing/certificates.ts';
import {
  daemonsets,
  deployments,
  endpointslices,
  events,
  horizontalpodautoscalers,
  jobs,
  nodes as nodeResource,
  pods,
  services,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { KeyedSemaphore } from '../../../daemon/lib/semaphore.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { type Client, connect, createInformers } from '../../../sdk/client.ts';
import { createClusterInCgroups, joinFlags } from '../../harness/cluster.ts';
import { type CommandResult, killProcesses, runCommand } from '../../harness/commands.ts';
import { leaveHybridCgroups } from '../../harness/hybrid-cgroups.ts';
import { eventually, programsIn, type Teardown, type TestNode } from '../../harness/test-node.ts';
import type { Manifest } from './applications.ts';
import { imagesDirectory } from './images.ts';
import { type Component, components, type Runtime } from './mistakes.ts';
import { serveNames, takePlaceOf, userEnvironment } from './user-machine.ts';

const watched = {
  pods,
  deployments,
  statefulsets,
  daemonsets,
  jobs,
  horizontalpodautoscalers,
  services,
  endpointslices,
  events,
};

export interface Cluster {
  readonly client: Client;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The shipped Node.js. */
  readonly nodeProgram: string;
  /** For `*.example.test`. The user's machine trusts it. */
  readonly certificate: TestingPair;
  /** The address of each public host name. */
  readonly records: Map<string, string>;
  readonly nodes: readonly TestNode[];
  /** Returns the node of a runtime, or the one on which only `component` is stopped. The first call starts it. */
  nodeFor(runtime: Runtime, component?: Component): Promise<TestNode>;
  /** Reads from a watch's cache. */
  list(resource: keyof typeof watched, namespace?: string): readonly Manifest[];
  /** Runs a program on the user's machine. */
  run(command: readonly string[]): Promise<CommandResult>;
}

/** Downloads what the cluster needs. Call this before leaving the host's network. */
export const prepare = async () => ({ stack: await shippedStack(), images: await imagesDirectory() });

/** Call this in a private network. `dist` has the nodes' programs, and `balsactl` runs the offered commands. */
export async function startUsersCluster(t: Teardown, dist: string, balsactl: string): Promise<Cluster> {
  const { stack, images } = await prepare();
  Object.assign(process.env, stack);
  leaveHybridCgroups();
  const nodeProgram = join(stack['PATH']!.split(':')[0], 'node');
  const directory = temporaryDirectory(t);
  const roles = ['crun', 'runc', ...Object.keys(components)];
  const flags = [`--images-dir=${images}`, '--max-pods=240'];
  const { nodes, outside } = createClusterInCgroups(t, roles.length, programsIn(dist, nodeProgram), ...flags);
  const [server] = nodes;
  const machine = outside();
  takePlaceOf(machine, server.namespace.address);
  const records = await serveNames(t, machine.address, directory);
  const names = ['subjectAltName=DNS:*.example.test', 'extendedKeyUsage=serverAuth'];
  const pair = certificate('/CN=example.test', names, undefined, 365);
  const environment = userEnvironment(directory, [nodeProgram, balsactl], pair.cert);

  async function start(node: TestNode, runtime: Runtime): Promise<TestNode> {
    const ofRole = node === server ? [`--trusted-cidrs=${machine.address}`] : await joinFlags(server);
    await node.start(180_000, [`--default-runtime=${runtime}`, ...ofRole]);
    await eventually(
      'the images are imported',
      async () => {
        const { status } = await client().get(nodeResource, { name: node.name });
        return JSON.stringify(status.images).includes('balsa.local/nginx');
      },
      180_000,
      500,
    );
    return node;
  }

  let connected: Client | undefined;
  function client(): Client {
    if (connected !== undefined) return connected;
    const kubeconfig = readFileSync(server.kubeconfig, 'utf8').replaceAll('127.0.0.1', server.namespace.address);
    writeFileSync(environment['KUBECONFIG'], kubeconfig, { mode: 0o600 });
    connected = connect(environment['KUBECONFIG']);
    return connected;
  }

  const started = new Map([['crun', Promise.resolve(await start(server, 'crun'))]]);
  const informers = createInformers(client());
  const listers = Object.fromEntries(
    Object.entries(watched).map(([name, resource]) => [name, informers.informer(resource).lister]),
  );
  t.teardown(async () => {
    await informers.stop();
    client().close();
  });
  await informers.start();
  const turns = new KeyedSemaphore(4);
  return {
    ...{ client: client(), directory, environment, nodeProgram, certificate: pair, records, nodes },
    nodeFor(runtime, component) {
      const role = component ?? runtime;
      return started.getOrInsertComputed(role, () => start(nodes[roles.indexOf(role)], runtime));
    },
    list: (resource, namespace) => listers[resource].list(namespace),
    // A session of its own gets a share of the CPU of its own.
    run: (command) =>
      turns.run('', undefined, () => runCommand('setsid', command, { env: environment, timeout: 120_000 })),
  };
}

/** Kills the component. Each restart then fails, because the node finds `false` in the program's place. */
export async function stopComponent(node: TestNode, component: Component): Promise<void> {
  if (component === 'balsad') return node.kill();
  const pids = await eventually(`${component} runs on ${node.name}`, () => {
    const found = node.ownProcesses().filter((pid) => basename(commandLineOf(pid)[0] ?? '') === component);
    return found.length > 0 && found;
  });
  const program = readlinkSync(`/proc/${pids[0]}/exe`);
  execFileSync('nsenter', [`--target=${node.pid}`, '--mount', 'mount', '--bind', '/bin/false', program]);
  killProcesses(pids);
}
