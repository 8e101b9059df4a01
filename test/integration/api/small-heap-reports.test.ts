import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { isFullRun } from '../../harness/short-form.ts';
import { SmallHost } from '../../harness/small-host.ts';
import { builtPrograms, createTestNodesOf, requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

/** A small server with operators, Helm releases and a vulnerability scanner. The full run has the full size. */
requireRoot();
t.setTimeout(3_600_000);
t.jobs = 1;

const size = isFullRun
  ? { memoryMiB: 1024, crds: 150, releases: 200, reports: 3000, flags: [] }
  : { memoryMiB: 512, crds: 5, releases: 10, reports: 200, flags: ['--max-stored-bytes=8Mi'] };
const host = new SmallHost(t, size.memoryMiB);
const balsad = host.enter(builtPrograms.balsad);
const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
// The test's peak comes close to the eviction threshold. By default, a moment of MemoryPressure keeps pods away for five minutes.
node.configure(...size.flags, '--eviction-pressure-transition-period=0s');

const timeout = 600_000;
const until = eventuallyWithin(timeout / 2);
const kubectl = (command: string) => node.kubectl(command.split(' '), { timeout });
const lines = async (command: string) => (await kubectl(`${command} --no-headers`)).split('\n').filter(Boolean);

async function scanner(step: string, count: number): Promise<number> {
  const program = [process.execPath, ...typeScriptFlags, join(import.meta.dirname, 'scanner.ts')];
  const printed = await node.namespace
    .exec([...program, node.kubeconfig, step, String(count)], { timeout })
    .catch((error) => {
      throw new Error(`${error.message}\n${node.tail()}`);
    });
  return Number(printed);
}

async function metric(name: string): Promise<number> {
  return Number(new RegExp(`^${name} (.*)`, 'm').exec(await kubectl('get --raw /metrics'))![1]);
}

/** A step of the test, with the memory after it. */
const step = (name: string, run: (test: typeof t) => Promise<void>) =>
  t.test(name, { timeout: 2 * timeout }, async (test) => {
    await run(test);
    const status = readFileSync(`/proc/${node.pid}/status`, 'utf8');
    const [resident, peak] = ['VmRSS', 'VmHWM'].map(
      (field) => Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)![1]) >> 10,
    );
    const [stored, heap] = [await metric('balsa_stored_bytes'), await metric('nodejs_heap_size_used_bytes')];
    test.comment(
      `MiB: stored ${stored >> 20}, heap ${heap >> 20}, resident ${resident}, peak ${peak}, host ${host.workingSetMiB()}`,
    );
    test.equal(host.oomKills(), 0);
  });

async function replacePods(): Promise<void> {
  await kubectl('delete pods -l app=web');
  const ready =
    'get endpointslices -l kubernetes.io/service-name=web -o jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}';
  await until('two new endpoints', async () => {
    const names = (await kubectl('get pods -l app=web -o jsonpath={.items[*].metadata.name}')).split(' ').sort();
    return names.length === 2 && (await kubectl(ready)).split(' ').sort().join() === names.join();
  });
}

await step('a node runs a workload', async () => {
  await node.start();
  await kubectl('create deployment web --image=balsa.local/demo:v1 --replicas=2');
  await kubectl('expose deployment web --port=80');
  await kubectl('create deployment huge --image=balsa.local/demo:v1 --replicas=0');
  await kubectl('patch deployment huge -p {"spec":{"template":{"spec":{"schedulerName":"none"}}}}');
  for (const name of ['scans-0', 'scans-1']) await kubectl(`create namespace ${name}`);
  await kubectl('rollout status deployment/web');
});

await step('everything fits', async (t) => {
  t.equal(await scanner('crds', size.crds), size.crds);
  await kubectl('wait --for=condition=Established crd/reports.scan.test');
  await kubectl('create quota reports -n scans-0 --hard=count/reports.scan.test=10000');
  t.equal(await scanner('releases', size.releases), size.releases);
  await until('the quota is counted', async () => (await kubectl('get quota -n scans-0')).includes(': 0/'));
  t.equal(await scanner('reports', size.reports), size.reports);
  t.match(await node.balsactl('status'), { code: 0 });
});

await step('kubectl and an operator list, watch and update', async (t) => {
  t.equal((await lines('get reports -A')).length, size.reports);
  t.equal((await lines('get reports -A -l workload=app-3 -o custom-columns=:report.digest')).length, size.reports / 10);
  t.equal((await lines('get secrets -l owner=helm')).length, size.releases);
  t.equal(await scanner('list', 0), size.reports);
  t.equal(await scanner('list-old-version', 0), size.reports);
  t.equal(await scanner('operate', size.reports), size.reports);
});

await step('after a restart all is there, and pods are replaced', async (t) => {
  await node.stop();
  t.comment(`Ready after ${await node.start()} s`);
  await replacePods();
  t.equal(await scanner('list', 0), size.reports);
  t.match(await node.balsactl('snapshot', 'save', join(node.directory, 'saved')), { code: 0 });
  await kubectl('delete report -n scans-0 report-0');
  const counted = `: ${size.reports / 2 - 1}/`;
  await until('the quota is counted', async () => (await kubectl('get quota -n scans-0')).includes(counted));
});

await step('a full store is reported, and pods are still replaced', async (t) => {
  t.ok((await scanner('noise', 1000)) < 1000);
  const full = /storage-limit +unhealthy +0 +creates are refused: the cluster's storage limit .* take the most/;
  t.match(await node.balsactl('status'), { code: 1, stdout: full });
  t.equal(await metric('balsa_storage_full'), 1);
  await kubectl('scale deployment/huge --replicas=100000');
  await until('a refusal', async () => (await kubectl('get deployment/huge -o json')).includes('storage limit'));
  const { stdout } = await node.balsactl('why', 'deployment/huge');
  t.match(stdout, /storage limit is reached.*Next: delete objects/s);
  t.notMatch(stdout, 'pod template');
  await replacePods();
  await kubectl('delete deployment/huge');
});

await step('a namespace and the CRD take their reports with them', async (t) => {
  await kubectl('delete namespace scans-0');
  t.equal((await lines('get reports -A')).length, size.reports / 2);
  await kubectl('delete crd reports.scan.test');
  await until('a healthy cluster', async () => (await node.balsactl('status')).code === 0);
  t.equal(await metric('balsa_storage_full'), 0);
});
