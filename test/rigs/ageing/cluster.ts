import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { newCa, servingCertificate } from '../../../daemon/api/testing/certificates.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { createClusterInCgroups, joinFlags } from '../../harness/cluster.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { type NotificationReceiver, startNotificationReceiver } from '../../harness/receiver.ts';
import type { Teardown, TestNode } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';
import { helmDirectory } from '../../integration/helm/charts.ts';
import { gatewayCrds } from '../../integration/ingress/gateway-crds.ts';
import { heapProbeOptions } from './heap.ts';

export interface Host {
  readonly role: 'server' | 'agent';
  readonly node: TestNode;
  /** The roots of its cgroups, one for each hierarchy. */
  readonly cgroups: readonly string[];
}

export interface Cluster {
  readonly server: TestNode;
  readonly agent: TestNode;
  readonly hosts: readonly Host[];
  /** Plugs in another host that is no node. */
  outside(): Namespace;
  /** An admission webhook that allows everything, at any path. */
  readonly webhook: { readonly url: string; readonly ca: string };
  /** Of `notify-url`. */
  readonly receiver?: NotificationReceiver;
}

export const historyMaxBytes = 8 << 20;
const here = (file: string): string => join(import.meta.dirname, file);

/** The command line of one of the programs in `peers/`. */
export const peerProgram = (name: string): string[] => [process.execPath, ...typeScriptFlags, here(`peers/${name}.ts`)];

/** Starts a program that prints something and stays. Resolves when it has printed `wanted`. */
export function startUntil(host: Namespace, command: readonly string[], wanted: RegExp): Promise<ChildProcess> {
  const child = spawn(...host.enter(command));
  let output = '';
  return new Promise((resolve, reject) => {
    const timeout = setTimeout(() => child.kill('SIGKILL'), 120_000);
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk) => {
        output = (output + chunk).slice(-2000);
        if (!wanted.test(output)) return;
        clearTimeout(timeout);
        resolve(child);
      });
    child.on('close', () => {
      clearTimeout(timeout);
      reject(new Error(`${command.slice(0, 8).join(' ')} did not print ${wanted}: ${output}`));
    });
  });
}

async function startWebhook(host: Namespace): Promise<Cluster['webhook']> {
  const ca = newCa('webhook');
  const { cert, key } = servingCertificate(ca, `IP:${host.address}`);
  await startUntil(host, [...peerProgram('webhook'), JSON.stringify({ cert, key })], /listening/);
  return { url: `https://${host.address}`, ca: ca.cert };
}

/** A server that also runs pods, and an agent. Each has cgroups and mounts of its own, so that all that is in them is its own. */
export async function startProbedNodes(
  t: Teardown,
  { dist = here('../../../dist'), smallCaches = false, notifies = false } = {},
): Promise<Cluster> {
  // Caches are shares of the heap, and hide a leak until they are full.
  const smallHeap = ['--max-old-space-size=256', ...(smallCaches ? [`--import=${here('small-caches.mjs')}`] : [])];
  const balsad = [process.execPath, ...nodeOptions, ...smallHeap, ...heapProbeOptions, `${dist}/balsad.js`];
  const { nodes, outside, cgroups } = createClusterInCgroups(t, 2, {
    balsad: ['env', `PATH=${helmDirectory}:${process.env['PATH']}`, ...balsad],
    balsactl: [process.execPath, `${dist}/balsactl.js`],
  });
  const hosts = (['server', 'agent'] as const).map((role, i) => ({ role, node: nodes[i], cgroups: cgroups[i] }));
  const [server, agent] = nodes;
  const receiver = notifies ? await startNotificationReceiver(outside()) : undefined;
  if (receiver) server.configure(receiver.flag);
  const [webhook] = await Promise.all([
    startWebhook(outside()),
    server.start(undefined, [`--history-max-bytes=${historyMaxBytes}`, '--max-stored-bytes=32Mi']),
  ]);
  await server.apply(...gatewayCrds);
  await agent.start(undefined, await joinFlags(server));
  return { server, agent, hosts, outside, webhook, receiver };
}
