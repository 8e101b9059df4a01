// A running server and agent get --ingress-nodes, --strict-namespaces and --max-routes-per-namespace by `config set`.
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ingressNodeLabel } from '../../../daemon/apimachinery/balsa/ingress-nodes.ts';
import { secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { kebab } from '../../../daemon/config/options.ts';
import { stopHaproxy } from '../../../daemon/haproxy/haproxy.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { openCheckpoint } from '../../../daemon/offline/checkpoint-client.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { tlsSecret } from '../../harness/manifests.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

const [server, agent] = createTestNodes(t, 2) as [TestNode, TestNode];
const staticPods = t.testdir();
const until = (what: string, check: () => unknown) => eventually(what, check, 120_000, 1000);
const kubectl = (line: string) => server.kubectl(line.split(' '));
const addresses = () => kubectl('get ingress shop -o jsonpath={.status.loadBalancer.ingress[*].ip}');
const hasKeyFiles = () => readdirSync(join(agent.dataDir, 'ingress')).length > 0;

/** The status code and the certificate of the agent's answer. */
function askAgent(): Promise<string> {
  const target = ['--resolve', `shop.example:443:${agent.namespace.address}`, 'https://shop.example/'];
  return agent.namespace.exec(['curl', '-sSk', '-m', '5', '-o', '/dev/null', '-w', '%{http_code} %{certs}', ...target]);
}
const agentAnswers = (code: number) =>
  until(`${code} with the Ingress's certificate`, async () =>
    new RegExp(`^${code} Subject:CN ?= ?shop`).test(await askAgent()),
  );

async function hasKeyInCheckpoint(): Promise<boolean> {
  const checkpoint = await openCheckpoint(agent.dataDir, agent.name);
  const selector = { namespace: 'default', fieldSelector: 'metadata.name=shop,type=kubernetes.io/tls' };
  return (await checkpoint.list(secrets, selector)).items.length > 0;
}

await t.test('by default an agent has the keys, and a mirror pod in any namespace', async (t) => {
  const containers = [{ name: 'web', image: 'balsa.local/demo:v1', imagePullPolicy: 'Never' }];
  for (const namespace of ['default', 'kube-system']) {
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name: 'static' }, spec: { containers } };
    writeFileSync(join(staticPods, `${namespace}.json`), JSON.stringify(pod));
  }
  await server.start();
  agent.configure(...(await joinFlags(server, 'agent')), `--pod-manifest-path=${staticPods}`);
  await agent.start();

  const subject = { commonName: 'shop.example', names: ['shop.example'], usages: ['server'], days: 1 } as const;
  await server.apply(tlsSecret('shop', await issue(await createCa('test', new Date()), subject, new Date())));
  await kubectl(`create service externalname outside --external-name=${server.namespace.address}`);
  await kubectl('create ingress shop --class=balsa --rule=shop.example/*=outside:81,tls=shop');
  await agentAnswers(503);
  await until('the key in the checkpoint', hasKeyInCheckpoint);
  t.ok(hasKeyFiles());
  await eventuallyMatches(t, () => kubectl('get pods -o name'), /static-/);
});

await t.test('the settings apply to what exists', async (t) => {
  const settings = { ingressNodes: 'labelled', strictNamespaces: true, maxRoutesPerNamespace: 1 };
  const assignments = Object.entries(settings).map(([name, value]) => `${kebab(name)}=${value}`);
  await server.balsactlOutput('config', 'set', ...assignments);
  await until('the agent has no keys', async () => !hasKeyFiles() && !(await hasKeyInCheckpoint()));
  await until('no address', async () => (await addresses()) === '');
  const proxy = `--as=system:balsa-agent:${agent.name}:balsa-ingress --as-group=system:balsa-agents`;
  await t.rejects(kubectl(`get --raw /api/v1/namespaces/default/secrets ${proxy}`), /lacks the label/);
  for (const command of [['status'], ['why', 'ingress/shop']])
    await eventuallyMatches(t, async () => (await server.balsactl(...command)).stdout, /ingress-nodes is labelled/);

  await until('the mirror pod is deleted', async () => (await kubectl('get pods -o name')) === '');
  await until('the agent says why', () => /mirror pods only in kube-system/.test(agent.tail(500)));
  t.match(await kubectl('get pods -n kube-system -o name'), /static-/);
  await t.rejects(kubectl('create ingress more --rule=more.example/*=web:80'), /its budget is 1/);
});

await t.test('a labelled agent serves, also when it starts without a server', async (t) => {
  await kubectl(`label node ${agent.name} ${ingressNodeLabel}=true`);
  await agentAnswers(403);
  await until("the agent's address", async () => (await addresses()) === agent.namespace.address);
  const { stdout } = await server.balsactl('why', 'ingress/shop');
  t.match(stdout, /strict-namespaces/);
  t.notMatch(stdout, /NoIngressNode/);

  await until('the key in the checkpoint', hasKeyInCheckpoint);
  await agent.stop();
  await server.stop();
  await stopHaproxy(agent.dataDir, agent.runDir);
  const starting = t.rejects(agent.start(300_000), /before it was Ready/);
  await agentAnswers(403);
  await agent.stop();
  await starting;
});
