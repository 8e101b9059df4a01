import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { createTestCluster, eventually, requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

/** Names, Services, Ingress and load balancer addresses of an agent, under steady traffic, whatever happens to balsad. */
requireRoot();
t.setTimeout(600_000);

const [server, agent] = createTestCluster(t, 2).nodes;
const web = readFileSync(new URL('../../../docs/examples/web.yaml', import.meta.url), 'utf8');
const field = (service: string, path: string) =>
  server.kubectl(['get', 'service', service, '-o', `jsonpath={${path}}`]);
const respondersOf = () => agent.ownProcesses().filter((pid) => commandLineOf(pid)[0]?.endsWith('/balsa-dns'));

await t.test('no request fails while balsad is stopped, killed, frozen or without a server', async (t) => {
  server.configure('--role=server');
  await server.start();
  agent.configure(...(await joinFlags(server)));
  await agent.start();
  await server.apply(web);
  await server.kubectl(['patch', 'service', 'web-outside', '-p', '{"spec":{"type":"LoadBalancer"}}']);
  await server.kubectl(['create', 'ingress', 'web', '--default-backend=web:80']);
  await server.kubectl(['rollout', 'status', 'deployment/web', '--timeout=120s']);
  const ingress = `http://${agent.namespace.address}/`;
  const urls = {
    service: `http://${await field('web', '.spec.clusterIP')}/`,
    balancer: `http://${await eventually('an address', async () => (await field('web-outside', '.status.loadBalancer.ingress[0].ip')) || undefined)}/`,
    ingress,
  };
  for (const url of Object.values(urls))
    await eventuallySucceeds(url, () => agent.namespace.exec(['curl', '-fsS', '-m', '5', url]));
  const responders = respondersOf();

  const script = join(import.meta.dirname, 'steady-traffic.ts');
  const targets = JSON.stringify({ name: 'web.default.svc.cluster.local', urls, keepAliveUrl: ingress });
  const traffic = spawn(...agent.namespace.enter([process.execPath, ...typeScriptFlags, script, targets]));
  await once(traffic.stderr, 'data');
  /** How long each state lasts. */
  const outage = () => delay(2000);
  const haproxyPid = () => readFileSync(join(agent.runDir, 'ingress/haproxy.pid'), 'utf8');
  for (const end of [() => agent.stop(), () => agent.kill()]) {
    const before = haproxyPid();
    await end();
    await outage();
    await agent.start();
    await eventually('HAProxy is taken over', () => haproxyPid() !== before);
    await outage();
  }
  process.kill(agent.pid, 'SIGSTOP');
  await outage();
  process.kill(agent.pid, 'SIGCONT');
  await server.stop();
  await outage();
  // Restarted without a server, it runs from its checkpoint, and later hands over to its regular components.
  const before = haproxyPid();
  await agent.stop();
  await Promise.all([
    agent.start(300_000),
    eventually('HAProxy is taken over without a server', () => haproxyPid() !== before).then(() => server.start()),
  ]);
  await outage();
  traffic.stdin.end();

  const { counts, failures } = JSON.parse(Buffer.concat(await traffic.stdout.toArray()).toString());
  t.same(failures, []);
  for (const kind of ['dns', 'keep-alive', ...Object.keys(urls)]) t.ok(counts[kind] > 10, `${counts[kind]} ${kind}`);
  t.same(respondersOf(), responders, 'the DNS responder was adopted');
  const peakKiB = Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${responders[0]}/status`, 'utf8'))[1]);
  t.ok(peakKiB < 10 * 1024, `and takes ${peakKiB} KiB`);
});
