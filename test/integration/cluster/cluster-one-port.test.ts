// Three servers behind HAProxy. An agent and balsactl reach one port of HAProxy, and all their other packets are dropped.
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { serverNameFor } from '../../../daemon/lib/tls-server-names.ts';
import { demoPod, shell } from '../../harness/manifests.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { createTestCluster, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(1_200_000);
t.jobs = 1;

const cluster = createTestCluster(t, 4);
const [first, second, third, agent] = cluster.nodes as [TestNode, TestNode, TestNode, TestNode];
const servers = [first, second, third];
const balancer = cluster.outside();
const url = `https://${balancer.address}:7443`;
const startTimeoutMs = 240_000;

function write(name: string, text: string): string {
  writeFileSync(join(first.directory, name), text, { mode: 0o600 });
  return join(first.directory, name);
}

const firewall = (host: Namespace, ...rules: string[]) =>
  host.exec(['nft', '-f', '-'], {
    input: `table ip firewall {\nchain input {\ntype filter hook input priority -10\n${rules.join('\n')}\n}\n}\n`,
  });

// One server gets all connections while it is up, as with a virtual IP, so no client finds the others by trying again.
const haproxyConfig = `defaults
  mode tcp
  timeout connect 2s
  timeout client 30s
  timeout server 30s
listen api
  bind :6443,:7443
  option httpchk GET /readyz
  default-server check check-ssl verify none inter 500ms rise 1
${servers.map((node) => `  server ${node.name} ${node.namespace.address}:6443 ${node === first ? '' : 'backup'}`).join('\n')}
`;

const balsactl = agent.balsactlOutput;

const through = (server: TestNode, ...args: string[]) =>
  eventuallySucceeds(`kubectl ${args[0]} through ${server.name}`, () => server.kubectl(args), 120_000);

await t.test('servers and an agent join through the load balancer', async (t) => {
  const fromAgent = `ip saddr ${agent.namespace.address}`;
  await firewall(balancer, `${fromAgent} tcp dport != 7443 drop`, 'tcp dport 6440 drop');
  for (const { namespace } of servers) await firewall(namespace, `${fromAgent} drop`, 'tcp dport 6440 drop');
  await balancer.exec(['haproxy', '-D', '-f', write('haproxy.cfg', haproxyConfig)]);
  const secret = `--server-token-file=${write('secret', randomBytes(32).toString('hex'))}`;
  for (const server of servers) server.configure('--role=server', secret);
  await first.start(startTimeoutMs);
  await second.start(startTimeoutMs, [`--join=${balancer.address}`]);
  await third.start(startTimeoutMs, [`--join=${balancer.address}:6443`]);
  writeFileSync(
    agent.kubeconfig,
    writeKubeconfig('balsa', 'admin', { ...readKubeconfig(first.kubeconfig), server: url }),
  );
  await agent.start(startTimeoutMs, ['agent', '--server', url, '--token', await agent.createToken()]);
  t.match(await balsactl('get', 'nodes'), new RegExp(`${agent.name} +Ready`));
});

await t.test('each server reaches a pod, and the pod reaches the API', async (t) => {
  await first.apply(demoPod('probe', shell('echo started; sleep 3600')));
  await first.kubectl(['wait', '--for=condition=Ready', 'pod/probe', '--timeout=110s']);
  for (const server of servers) {
    t.equal(await through(server, 'logs', 'probe'), 'started\n');
    t.equal(await through(server, 'exec', 'probe', '--', 'echo', 'here'), 'here\n');
  }
  await t.resolves(
    through(first, 'exec', 'probe', '--', 'sh', '-c', 'nc -w 3 $KUBERNETES_SERVICE_HOST 443 </dev/null'),
  );
});

await t.test('balsactl asks each member, and streams', async (t) => {
  for (const flags of [[], [`--server=${url}`], [`--server=${balancer.address}:7443`]])
    await eventually(
      'all members answer',
      async () => !(await balsactl(...flags, 'status')).includes('does not answer'),
    );
  const archive = fileURLToPath(new URL('../../../dist/images/pause.tar', import.meta.url));
  t.match(await balsactl(`--server=${url}`, 'image', 'import', '--name=example.test/own:v1', archive), /imported on/);
  await t.resolves(balsactl('snapshot', 'save', join(agent.directory, 'snapshot')));
});

await t.test('the control API refuses a call without credentials', async (t) => {
  const name = `${serverNameFor('control')}:7443`;
  const route = ['--noproxy', '*', '--resolve', `${name}:${balancer.address}`];
  const call = ['-d', '', '-H', 'content-type: application/grpc', `https://${name}/balsa.control.v1.Control/Status`];
  const curl = ['curl', '-sSk', '-D-', ...route, ...call];
  const [cert, key] = [join(first.dataDir, 'pki/admin.crt'), join(first.dataDir, 'pki/admin.key')];
  t.match(await agent.namespace.exec([...curl, '--cert', cert, '--key', key]), /the call has no request/);
  t.match(await agent.namespace.exec(curl), /grpc-status: 16/);
});

await t.test('the agent restarts without --join, and renews its certificates in a CA rotation', async (t) => {
  await agent.stop();
  await agent.start(startTimeoutMs);
  const certificate = () => readFileSync(join(agent.dataDir, 'pki/kubelet.crt'), 'utf8');
  const before = certificate();
  await balsactl('ca', 'rotate');
  t.not(certificate(), before);
});

await t.test('a server that starts without a quorum answers balsactl, and no client of the API', async (t) => {
  for (const server of servers) await server.stop();
  const starting = [first.start(startTimeoutMs)];
  const own = `https://${first.namespace.address}:6443`;
  const status = () => first.balsactlOutput(`--server=${own}`, 'status').catch((error) => `${error} ${error.stdout}`);
  await eventually('the status says what is wrong', async () => /has no quorum/.test(await status()));
  await t.resolves(first.balsactlOutput(`--server=${own}`, 'member', 'list'));
  await t.rejects(first.namespace.exec(['curl', '-sSk', '--noproxy', '*', `${own}/readyz`]), /reset by peer/);

  starting.push(second.start(startTimeoutMs), third.start(startTimeoutMs));
  await Promise.all(starting);
  for (const server of servers) t.equal(await through(server, 'logs', 'probe'), 'started\n');
});

await t.test('the server that had all connections is lost', async (t) => {
  first.namespace.connect(false);
  await first.kill();
  for (const server of [second, third]) t.equal(await through(server, 'logs', 'probe'), 'started\n');
});

await t.test('the agent leaves', async (t) => {
  const began = performance.now();
  await agent.balsad('leave', '--yes');
  t.ok(performance.now() - began < 120_000, 'before the kernel gives up on the dropped port');
  t.strictSame(JSON.parse(await through(second, 'get', 'nodes', '-o', 'json')).items, []);
});
