import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Test } from 'tap';
import { pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import { eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import { createCa, issue, type KeyPair } from '../../../../daemon/transport/tls/certificate.ts';
import { eventually, TestNode } from '../../../harness/test-node.ts';
import type { IpStack, Network } from './networks.ts';
import { Topology } from './topology.ts';

/** A pod that runs pod-server.mjs, behind a Service of the same name. */
export interface EchoPod {
  readonly name: string;
  readonly node: TestNode;
  readonly ips: readonly string[];
  readonly clusterIps: readonly string[];
}

export interface Cluster {
  readonly topology: Topology;
  readonly server: TestNode;
  readonly nodes: readonly TestNode[];
  /** One on each node that runs pods. */
  readonly pods: readonly EchoPod[];
  /** Has signed the pods' certificates. */
  readonly caBundle: string;
}

const stackFlags: Record<IpStack, string[]> = {
  IPv4: [],
  'dual-stack': ['--pod-cidr=10.244.0.0/16,fd00:10:244::/56', '--service-cidr=10.96.0.0/12,fd00:10:96::/112'],
};

export const curl = async (node: TestNode, ...args: string[]) =>
  JSON.parse(await node.namespace.exec(['curl', '-sSg', '--noproxy', '*', '--max-time', '30', ...args]));

/** Has the pod run an action of pod-server.mjs. Its own node asks it, so the question crosses no network. */
export const ask = ({ node, ips }: Pick<EchoPod, 'node' | 'ips'>, action: string, input: object = {}) =>
  curl(node, '-d', JSON.stringify(input), `http://${ips[0]}:8080/${action}`);

function echoObjects(name: string, nodeName: string, { cert, key }: KeyPair, { roundTripMs = 0 }: Network): object[] {
  const script = join(import.meta.dirname, 'pod-server.mjs');
  const paths = [...new Set(['/usr', '/lib', '/lib64', dirname(dirname(process.execPath)), script])].filter(existsSync);
  const container = {
    command: [process.execPath, script],
    env: Object.entries({ CERT: cert, KEY: key, TIMEOUT_MS: String(3000 + 20 * roundTripMs) }).map(([name, value]) => ({
      name,
      value,
    })),
    volumeMounts: paths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
  };
  const volumes = paths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } }));
  const labels = { app: name };
  const ports = [
    { name: 'http', port: 80, targetPort: 8080 },
    { name: 'udp', port: 80, targetPort: 8080, protocol: 'UDP' },
    { name: 'https', port: 443, targetPort: 8443 },
  ];
  const spec = { selector: labels, ports, ipFamilyPolicy: 'PreferDualStack' };
  return [
    pod(name, { image: 'balsa.local/demo:v1', nodeName, container, volumes }, { labels }),
    { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec },
  ];
}

async function startEchoPod(
  server: TestNode,
  node: TestNode,
  name: string,
  ca: KeyPair,
  network: Network,
): Promise<EchoPod> {
  const request = { commonName: name, names: [`${name}.default.svc`], usages: ['server'], days: 1 } as const;
  const objects = echoObjects(name, node.name, await issue(ca, request, new Date()), network);
  await eventually(`${name} is created`, () => server.apply(...objects));
  await server.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=110s']);
  const [{ status }, { spec }] = JSON.parse(await server.kubectl(['get', 'pod,service', name, '-ojson'])).items;
  const echo = { name, node, ips: status.podIPs.map(({ ip }) => ip), clusterIps: spec.clusterIPs };
  await eventuallySucceeds(`${name} listens`, () => ask(echo, 'echo'));
  return echo;
}

/** Builds the network, and starts its nodes and their pods. All is removed when the test ends. */
export async function startNodesOnNetwork(t: Test, network: Network, stack: IpStack): Promise<Cluster> {
  const topology = new Topology();
  const nodes: TestNode[] = [];
  t.teardown(async () => {
    await Promise.all(nodes.map((node) => node.destroy()));
    topology.destroy();
  });
  const machines = await network.build(topology);
  nodes.push(...machines.map(({ host, flags, programs }) => new TestNode(host, flags, programs)));
  for (const [index, node] of nodes.entries()) if (machines[index].detectsAddress) node.detectAddress();
  const [server, ...others] = nodes;
  server.configure(...stackFlags[stack]);
  await server.start(180_000);
  const token = await server.createToken();
  for (const [index, node] of others.entries())
    node.configure(`--join=${machines[index + 1].join ?? server.namespace.address}`, `--token=${token}`);
  if (network.joinsInTurn) for (const node of others) await node.start(180_000);
  else await Promise.all(others.map((node) => node.start(180_000)));
  const ca = await createCa('matrix', new Date());
  const cluster = { topology, server, nodes, pods: [], caBundle: btoa(ca.cert) };
  await network.prepare?.(cluster);
  const workers = nodes.filter((_, index) => machines[index].runsPods !== false);
  const pods = await Promise.all(
    workers.map((node, index) => startEchoPod(server, node, `echo-${index}`, ca, network)),
  );
  for (const { name, ips } of pods) t.equal(ips.length, stack === 'IPv4' ? 1 : 2, `${name} is ${stack}`);
  return { ...cluster, pods };
}
