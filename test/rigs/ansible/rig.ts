// The playbooks of deploy/ansible, run by the real Ansible over ssh on three servers and an agent. They install, change
// nothing at a second run, upgrade and reboot. During the last two, a client outside calls a Service at its pool address
// on a new connection five times a second, and no request may fail. Ansible has the guide's inventory and no configuration.
import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { hostImage } from '../hosts/image.ts';
import { HomeSite } from '../hosts/site.ts';
import { apply, kubectl, retry } from '../hosts/story.ts';
import { networkd } from '../hosts/table.ts';
import { choose, finish, log, optionsOf } from '../program.ts';
import { Controller } from './controller.ts';
import { fetchAnsible, releases } from './releases.ts';

const options = optionsOf('ansible');
const [age] = choose([options.ansible], ['oldest', 'newest']);
const ansible = fetchAnsible(age === 'oldest' ? releases.oldestForDebian13 : releases.newest);
const image = hostImage({ customize: networkd });

const application = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        # Four user-mode Linux machines share the host's CPUs. Hence the longer timeout.
        - { name: web, image: 'balsa.local/demo:v1', readinessProbe: { httpGet: { port: 8080 }, timeoutSeconds: 5 } }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { type: LoadBalancer, selector: { app: web }, ports: [{ port: 8000, targetPort: 8080 }] }`;

async function expectNoFailedRequest(site: HomeSite, url: string, work: () => Promise<unknown>): Promise<void> {
  const stop = join(site.share, `stop-${Date.now()}`);
  const loop = `for i in $(seq 20000); do test -e ${stop} && break
    curl -sSf -m 10 --noproxy '*' ${url} 2>&1 || date +%T; sleep 0.2; done`;
  const requests = site.client.exec(['sh', '-c', loop], { timeout: 0 });
  await work().finally(() => writeFileSync(stop, ''));

  const lines = (await requests).trim().split('\n');
  log(`${lines.filter((line) => line.startsWith('hello')).length} requests were answered`);
  assert.deepEqual(
    lines.filter((line) => !line.startsWith('hello')),
    [],
  );
}

const hasPassed = await withCleanUp(async (scope) => {
  const site = new HomeSite(scope, options.out);
  await site.addRelease(options.archive);
  const hosts = site.addHosts(['s1', 's2', 's3', 'a1'], image);
  const server = hosts[0]!;
  const pool = `${site.wires.prefix}.100`;
  const url = `http://${pool}:8000/`;
  const onAll = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
  const controller = new Controller({
    ansible,
    namespace: site.client,
    directory: temporaryDirectory(scope),
    user: 'vagrant',
    privateKey: image.privateKey,
    timeoutMs: 3_600_000,
  });
  const addresses = hosts.map(({ address }) => address);
  const runPlaybook = async (playbook: string, archive: string, vars: object = {}) => {
    const result = await controller.run(playbook, {
      servers: addresses.slice(0, 3),
      agents: addresses.slice(3),
      vars: { balsa_archives: [join(site.share, `${archive}-amd64.tar.gz`)], ...vars },
    });
    appendFileSync(join(site.logs, 'ansible.log'), result.output);
    return { ...result, output: result.output.slice(-4000) };
  };
  const play = async (...args: Parameters<typeof runPlaybook>) => {
    const { code, changes, output } = await runPlaybook(...args);
    assert.equal(code, 0, output);
    return changes;
  };
  const labelled = { balsa_agent_args: '--node-label site=shop' };

  const steps: Record<string, () => Promise<unknown>> = {
    async boot() {
      await Promise.all(hosts.map((host) => host.powerOn()));
      for (const host of hosts) await retry(host, "ip route | grep 'default via'");
    },
    async install() {
      await play('site.yml', 'balsa');
      assert.equal((await server.sh('balsactl get nodes')).match(/ Ready /g)?.length, 4);
      assert.equal((await server.sh('balsactl member list')).match(/follower/g)?.length, 2);
      assert.doesNotMatch(await server.sh('balsactl token list'), /Ansible/);
      for (const journal of await onAll("journalctl --no-pager | grep -E '[a-z0-9]{6}[.][a-z0-9]{16}@sha256' || true"))
        assert.equal(journal.trim(), '', 'a join token is in the journal');
      await server.sh(`balsactl config set load-balancer-pool=${pool}`);
      await apply(server, application);
      await server.sh(`${kubectl} rollout status deployment/web --timeout=5m`);
      await site.expectAnswer(/^hello/, url);
    },
    'a second run changes nothing': async () => assert.deepEqual(await play('site.yml', 'balsa'), [0, 0, 0, 0]),
    async 'an upgrade and a new option'() {
      const before = await onAll('cat /opt/balsa/current/SHA256');
      await expectNoFailedRequest(site, url, () => play('site.yml', 'next', labelled));
      for (const sum of await onAll('cat /opt/balsa/current/SHA256')) assert.ok(!before.includes(sum));
      assert.match(await server.sh('balsactl get nodes -l site=shop'), /^a1 /m);
      assert.deepEqual(await play('site.yml', 'next', labelled), [0, 0, 0, 0]);
    },
    async 'a pod without a controller stops the reboots'() {
      await server.sh(`${kubectl} run bare --image balsa.local/demo:v1 --overrides '{"spec":{"nodeName":"s1"}}'`);
      const { code, output } = await runPlaybook('reboot.yml', 'next');
      assert.ok(code !== 0 && output.includes('default/bare'), output);
      await server.sh(`${kubectl} delete pod bare --now`);
    },
    async reboots() {
      const before = await onAll('cat /proc/sys/kernel/random/boot_id');
      await expectNoFailedRequest(site, url, () => play('reboot.yml', 'next'));
      for (const bootId of await onAll('cat /proc/sys/kernel/random/boot_id')) assert.ok(!before.includes(bootId));
      assert.doesNotMatch(await server.sh('balsactl get nodes'), /SchedulingDisabled/);
    },
  };
  return site.judge('ansible', steps, options.hold);
});
finish(hasPassed);
