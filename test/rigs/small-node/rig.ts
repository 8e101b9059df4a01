// One server on a machine with cgroup v2, little memory in all and no swap. It runs small probed pods behind an Ingress,
// which a client outside calls every few seconds, backs up a claim again and again, and has notifications on. No pod may
// be evicted or restarted, the kernel may kill no process, and every request and backup must succeed.
// Run it on an idle machine.

import { get } from 'node:http';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { Testbed } from '../../bench/common/testbed.ts';
import { installBuild, StorageMachine } from '../../harness/machines/storage-machine.ts';
import { startReceiver } from '../../harness/receiver.ts';
import { finish, log, optionsOf } from '../program.ts';
import { enterSiteHost } from '../replication/site.ts';
import { workload } from './workload.ts';

const options = optionsOf('small-node');
const timeoutMs = 900_000;
const requestEveryMs = 3000;
const backupMinutes = 10;
// awk stops at the file of a process that has just ended, and cat does not.
const largestProcesses = `cat /proc/[0-9]*/status 2>/dev/null | awk '/^Name:/ { name = $2 } /^RssAnon:/ { sum[name] += $2 / 1024 }
  END { for (name in sum) if (sum[name] > 2) printf "%s %d, ", name, sum[name] }'`;
await enterSiteHost(import.meta.url);

const statusAt = (host: string): Promise<number | string> =>
  new Promise((resolve) => {
    const request = get({ host, agent: false, signal: AbortSignal.timeout(30_000) }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    );
    request.on('error', ({ message }) => resolve(message));
  });

function troubleOf({ metadata, status }: Pod): string[] {
  if (status?.phase === 'Failed') return [`pod ${metadata.name}: ${status.reason}: ${status.message}`];
  return status?.containerStatuses?.some(({ restartCount }) => restartCount > 0) ? [`${metadata.name} restarted`] : [];
}

const findings = await withCleanUp(async (scope) => {
  const share = temporaryDirectory(scope);
  installBuild(options.dist, share);
  const testbed = new Testbed(scope);
  const { wires } = testbed;
  const receiver = await startReceiver(testbed.host('receiver').namespace);
  const machine = new StorageMachine('small', { wires, share, logs: options.out, memoryMebibytes: options.memory });
  scope.teardown(() => machine.destroy());
  const { address } = machine.namespace;
  const balsactl = (words: string) => machine.sh(`node ${share}/dist/balsactl.js ${words}`, timeoutMs);
  const notifications = [`--notify-url=${receiver.url}/news`, `--heartbeat-url=${receiver.url}/beat`];
  machine.configure([...notifications, ...(options.flags?.split(' ') ?? [])]);
  await machine.powerOn();
  const kubeconfig = join(share, 'admin.kubeconfig');
  await eventually('balsad serves', () => balsactl('get serviceaccount default'), timeoutMs, 5000);
  await machine.sh(`cp /var/lib/balsa/admin.kubeconfig ${kubeconfig}`);
  const client = createHttpsClient({ servers: [`https://${address}:6443`], tls: readKubeconfig(kubeconfig) });
  scope.teardown(() => client.close());

  const found = new Set<string>();
  const checkPods = async (): Promise<Pod[]> => {
    const { items } = await client.list(pods);
    for (const trouble of items.flatMap(troubleOf)) found.add(trouble);
    return items;
  };
  for (const [resource, object] of workload(options.pods)) await client.create(resource, object);
  const areRunning = async () =>
    (await checkPods()).filter(({ status }) => status?.phase === 'Running').length === options.pods;
  await eventually('the pods run', async () => (await areRunning()) || found.size > 0, timeoutMs, 3000);
  if (found.size > 0) return found;
  await eventually('the Ingress answers', async () => (await statusAt(address)) === 200, timeoutMs, 1000);
  const backupConfig = { repository: '/var/backups/balsa', password: 'small node', schedule: `${backupMinutes}m` };
  await machine.sh(`echo '${JSON.stringify(backupConfig)}' > /root/backup.yaml`);
  await balsactl('config set backup-config=/root/backup.yaml');
  log(`${options.pods} pods run on ${options.memory} MiB`);

  const endsAt = Date.now() + options.minutes * 60_000;
  const counts = { requests: 0, leastAvailable: Infinity, processes: '' };
  const repeat = async (everyMs: number, step: () => Promise<unknown>): Promise<void> => {
    do {
      await step().catch((error: Error) => found.add(error.message));
      await delay(Math.max(0, Math.min(everyMs, endsAt - Date.now())));
    } while (Date.now() < endsAt && found.size === 0);
  };
  await Promise.all([
    repeat(requestEveryMs, async () => {
      const status = await statusAt(address);
      if (status !== 200) found.add(`the Ingress answered: ${status}`);
      counts.requests++;
    }),
    repeat(10_000, checkPods),
    repeat(3000, async () => {
      const available = Math.round(
        Number(/MemAvailable: +(\d+)/.exec(await machine.sh('cat /proc/meminfo'))?.[1]) / 1024,
      );
      if (available >= counts.leastAvailable) return;
      counts.leastAvailable = available;
      counts.processes = await machine.sh(largestProcesses);
    }),
  ]);
  const checkBackups = async (): Promise<void> => {
    const kept = (await balsactl('volume backups -n app-0')).match(/^data /gm)?.length ?? 0;
    if (kept < Math.min(3, Math.ceil(options.minutes / backupMinutes))) found.add(`only ${kept} backups are kept`);
  };
  for (const check of [checkBackups, () => balsactl('status'), checkPods])
    await check().catch((error: Error) => found.add(error.message));
  // The heartbeat is sent each minute, but only while the rules can see everything.
  const heartbeats = receiver.requests.filter(({ path }) => path === '/beat').length;
  if (heartbeats < Math.floor(0.9 * options.minutes)) found.add(`only ${heartbeats} heartbeats were sent`);
  if (!/^oom_kill 0$/m.test(await machine.sh('cat /proc/vmstat'))) found.add('the kernel has killed a process');
  log(`${counts.requests} requests, ${heartbeats} heartbeats`);
  log(`${counts.leastAvailable} MiB were available at least, with these anonymous MiB:`);
  log(counts.processes);
  return found;
});

for (const finding of findings) log(`FAILED ${finding}`);
finish(findings.size === 0);
