import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { workload } from '../../../daemon/apimachinery/testing/objects.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { builtPrograms, createTestNodesOf, requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

requireRoot();
t.setTimeout(900_000);

const [node, ...balsad] = builtPrograms.balsad;
const heap = (mebibytes: number) => `--max-old-space-size=${mebibytes}`;
/** The default of `--max-stored-bytes` for a heap of 256 MiB. */
const limit = '33Mi';

const until = eventuallyWithin(300_000);

const deployment = JSON.stringify({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  ...workload('huge', { replicas: 100_000 }, { container: { args: ['x'.repeat(500_000)] } }),
});

await t.test('a server outlives a Deployment and readers that are too much for its heap', async (t) => {
  // The test runner sets NODE_OPTIONS for every child, which would load its hooks and source maps into the small heap.
  const withHeap = (mebibytes: number) => ['env', '-u', 'NODE_OPTIONS', node!, heap(mebibytes), ...balsad];
  const programs = { ...builtPrograms, balsad: withHeap(256) };
  const server = createTestNodesOf(t, programs, 1)[0]!;
  server.configure('--role=server');
  const pods = async () => (await server.kubectl(['get', 'pods', '--no-headers'])).match(/^huge-/gm)?.length ?? 0;
  // Listing all pods in each poll would take longer than deleting them.
  const hasNoPods = async () =>
    JSON.parse(await server.kubectl(['get', '--raw', '/api/v1/pods?limit=1'])).items.length === 0;
  const fill = async () => {
    await server.kubectl(['create', '-f', '-'], { input: deployment });
    const conditions = ['get', 'deployment/huge', '-o', 'jsonpath={.status.conditions}'];
    await until('the limit', async () => (await server.kubectl(conditions)).includes('storage limit'));
  };
  const peakMebibytes = () =>
    Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))![1]) / 1024;

  await server.start();
  await fill();
  t.ok((await pods()) > 40, `the limit is ${limit}`);
  const before = peakMebibytes();
  const readers = join(import.meta.dirname, 'stalled-readers.ts');
  await server.namespace
    .exec([node!, ...typeScriptFlags, readers, server.kubeconfig], { timeout: 300_000 })
    .catch((error) => {
      throw new Error(`${error.message}\n${server.tail()}`);
    });
  t.ok(peakMebibytes() - before < 250, `stalled readers took the peak from ${before} to ${peakMebibytes()} MiB`);
  await server.kubectl(['delete', 'deployment/huge']);
  await until('no pods', hasNoPods);
  await server.stop();

  programs.balsad = withHeap(2400);
  await server.start();
  await fill();
  t.ok((await pods()) * 500_000 > 256 * 2 ** 20, 'more is stored than the small heap holds');
  await server.kill();
  programs.balsad = withHeap(256);
  await server.start();
  const refusal = (await server.tryKubectl(['create', 'configmap', 'a'])).stderr;
  t.match(refusal, `storage limit of ${limit} is reached, and pods`);
  await server.kubectl(['delete', 'deployment/huge']);
  await server.kubectl(['delete', 'pods', '--all', '--wait=false'], { timeout: 600_000 });
  await until('no ReplicaSets', async () => (await server.kubectl(['get', 'replicasets', '-o', 'name'])) === '');
  await until('no pods', hasNoPods);
  await server.kubectl(['create', 'configmap', 'a']);
  t.equal(await server.stop(), 0);
});
