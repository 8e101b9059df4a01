import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { object } from '../../../harness/manifests.ts';
import { eventually, kubectls } from '../../../harness/test-node.ts';
import { ask, type Cluster, curl, type EchoPod } from './cluster.ts';
import { ipv6Of } from './topology.ts';

/** Waits until `read` returns the wanted fields. */
export function expectFields(what: string, read: () => Promise<object>, wanted: object): Promise<boolean> {
  const check = async (): Promise<boolean> => {
    const found = await read();
    assert.deepEqual({ ...found }, { ...found, ...wanted });
    return true;
  };
  return eventually(what, check, 60_000, 500);
}

export function expectText(read: () => Promise<string>, wanted: RegExp, timeoutMs = 90_000): Promise<boolean> {
  return eventually(String(wanted), async () => assert.match(await read(), wanted) ?? true, timeoutMs, 1000);
}

const expectAnswer = (from: EchoPod, action: string, input: object, wanted: object) =>
  expectFields(`${from.name}: ${action} ${JSON.stringify(input)}`, () => ask(from, action, input), wanted);

const pairsOf = (pods: readonly EchoPod[]) => pods.flatMap((from) => pods.map((to) => [from, to]));

async function exchangeLargePackets(from: EchoPod, to: EchoPod, hosts: readonly string[], port: number) {
  for (const [family, host] of hosts.entries()) {
    const source = from === to ? {} : { client: from.ips[family] };
    await expectAnswer(from, 'tcp', { host, port, bytes: 200_000 }, { pod: to.name, bytes: 200_000, ...source });
    await expectAnswer(from, 'udp', { host, port, bytes: 4000 }, { bytes: 4000 });
  }
}

/** A pod's Services for the Ingress: one for each IP family. */
const backendsOf = ({ name, ips }: EchoPod): string[] => [name, `${name}-ipv6`].slice(0, ips.length);

async function expectIngressFromPodRange(pods: readonly EchoPod[]): Promise<void> {
  for (const [{ node }, to] of pairsOf(pods)) {
    for (const name of backendsOf(to)) {
      const read = () => curl(node, '-H', `Host: ${name}.example`, `http://${node.namespace.address}/`);
      await expectFields(`${name} through ${node.name}`, read, { pod: to.name });
      assert.match((await read()).client, /^(10\.244\.|fd00:10:244:)/);
    }
  }
}

/** What has to work on every network, in this order. A check throws if it does not. */
export const checks: Record<string, (cluster: Cluster) => Promise<void>> = {
  async 'pod to pod'({ pods }) {
    for (const [from, to] of pairsOf(pods)) await exchangeLargePackets(from, to, to.ips, 8080);
  },
  async Service({ pods }) {
    for (const [from, to] of pairsOf(pods)) await exchangeLargePackets(from, to, to.clusterIps, 80);
  },
  async 'pod to API'({ pods }) {
    for (const from of pods) await expectAnswer(from, 'api', {}, { status: 200 });
  },
  async DNS({ pods }) {
    for (const [from, to] of pairsOf(pods)) {
      const name = `${to.name}.default.svc.cluster.local`;
      for (const ip of to.clusterIps)
        await expectAnswer(from, 'resolve', { name, type: ip.includes(':') ? 'AAAA' : 'A' }, [ip]);
    }
  },
  async 'Ingress through each node'({ server, pods }) {
    const ipv6 = { ipFamilies: ['IPv6'], ports: [{ port: 80, targetPort: 8080 }] };
    const services = pods
      .filter(({ ips }) => ips.length > 1)
      .map(({ name }) => object('v1', 'Service', `${name}-ipv6`, { spec: { ...ipv6, selector: { app: name } } }));
    const rules = pods.flatMap(backendsOf).map((name) => ({
      host: `${name}.example`,
      http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }] },
    }));
    await server.apply(...services, object('networking.k8s.io/v1', 'Ingress', 'echo', { spec: { rules } }));
    await expectIngressFromPodRange(pods);
  },
  async logs({ server, pods }) {
    for (const { name } of pods) await expectText(() => server.kubectl(['logs', name]), RegExp(`${name} listens`));
  },
  async exec({ server, pods }) {
    const input = 'x'.repeat(100_000);
    for (const { name } of pods) {
      const output = await server.kubectl(['exec', '-i', name, '--', '/bin/sh', '-c', 'hostname; cat'], { input });
      assert.ok(output === `${name}\n${input}`, `${name} returned ${output.length} bytes: ${output.slice(0, 50)}`);
    }
  },
  async 'port-forward'({ server, pods }) {
    for (const [index, { name }] of pods.entries()) {
      const port = 18_080 + index;
      const command = [kubectls[0].program, `--kubeconfig=${server.kubeconfig}`, 'port-forward', name, `${port}:8080`];
      const env = { ...process.env, HOME: server.directory };
      const kubectl = spawn(...server.namespace.enter(command), { stdio: 'ignore', env });
      const read = () => curl(server, `http://127.0.0.1:${port}/`);
      await expectFields(name, read, { pod: name }).finally(() => kubectl.kill());
    }
  },
  async webhook({ server, pods, caBundle }) {
    const { name } = pods.at(-1)!;
    const webhook = {
      name: 'refuse.matrix.example',
      clientConfig: { service: { namespace: 'default', name, path: '/admit' }, caBundle },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['resourcequotas'] }],
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
    };
    const kind = 'ValidatingWebhookConfiguration';
    await server.apply(object('admissionregistration.k8s.io/v1', kind, 'echo', { webhooks: [webhook] }));
    const create = async () => (await server.tryKubectl(['create', 'quota', 'any', '--dry-run=server'])).stderr;
    await expectText(create, RegExp(`refused by ${name}`));
  },
  async 'aggregated API'({ server, pods, caBundle }) {
    const { name } = pods.at(-1)!;
    const priorities = { groupPriorityMinimum: 100, versionPriority: 100 };
    const spec = {
      group: 'matrix.example',
      version: 'v1',
      service: { namespace: 'default', name },
      caBundle,
      ...priorities,
    };
    await server.apply(object('apiregistration.k8s.io/v1', 'APIService', 'v1.matrix.example', { spec }));
    await expectText(() => server.kubectl(['get', '--raw', '/apis/matrix.example/v1/things']), RegExp(name));
    await server.kubectl(['delete', 'apiservice', 'v1.matrix.example']);
  },
  async NetworkPolicy({ server, pods }) {
    const [from, to] = [pods[0], pods.at(-1)!];
    // A pod's packets to itself never leave it.
    if (from === to) return;
    const selecting = (app: string) => ({ podSelector: { matchLabels: { app } } });
    for (const [admitted, wanted] of [
      ['nobody', { error: 'ABORT_ERR' }],
      [from.name, { pod: to.name }],
    ] as const) {
      const spec = { ...selecting(to.name), ingress: [{ from: [selecting(admitted)] }] };
      await server.apply(object('networking.k8s.io/v1', 'NetworkPolicy', 'echo', { spec }));
      await Promise.all(to.ips.map((host) => expectAnswer(from, 'tcp', { host, port: 8080 }, wanted)));
    }
    await server.kubectl(['delete', 'networkpolicy', 'echo']);
  },
  async 'a policy for the nodes admits their Ingress proxies'({ server, pods }) {
    const [from, to] = [pods[0], pods.at(-1)!];
    if (from === to) return;
    const { address } = from.node.namespace;
    const blocks = [`${address}/32`, `${ipv6Of(address)}/128`].map((cidr) => ({ ipBlock: { cidr } }));
    const spec = { podSelector: { matchLabels: { app: to.name } }, ingress: [{ from: blocks }] };
    await server.apply(object('networking.k8s.io/v1', 'NetworkPolicy', 'nodes', { spec }));
    await expectAnswer(from, 'tcp', { host: to.ips[0], port: 8080 }, { error: 'ABORT_ERR' });
    await expectIngressFromPodRange([from, to]);
    await server.kubectl(['delete', 'networkpolicy', 'nodes']);
  },
  async top({ server, pods }) {
    for (const { name, node } of pods) {
      await expectText(() => server.kubectl(['top', 'node', node.name]), /\d+Mi/);
      await expectText(() => server.kubectl(['top', 'pod', name]), /\d+Mi/);
    }
  },
};
