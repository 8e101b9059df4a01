import { configmaps, namespaces } from '../../daemon/apimachinery/types/resources.ts';
import {
  clients,
  each,
  fillConfigMaps,
  kibibyte,
  type Load,
  printHead,
  Rows,
  startBenchServer,
} from './api/bench-server.ts';
import { printFloor } from './api/floor.ts';
import { itemCount, measureUpstream } from './api/upstream.ts';
import { figure, printNote } from './common/markdown.ts';
import { sized } from './common/size.ts';

/**
 * Requests per second of the API server at 32 clients, over each protocol, with the load generator in another process on
 * the same machine; `half p99` is the latency at half that rate. `BALSA_BENCH_ONLY='get|list'`: rows whose name begins so.
 */
const only = (process.env['BALSA_BENCH_ONLY'] ?? '').split('|');
const isWanted = (title: string): boolean => only.some((start) => title.startsWith(start));
const bench = await startBenchServer();
const { client } = bench;

// Writes give objects labels and managers: those that are listed stay as they are, and so 1 KiB.
await fillConfigMaps(client, 'lists', itemCount);
await fillConfigMaps(client, 'written', itemCount);
await fillConfigMaps(client, 'watched', 0);
await fillConfigMaps(client, 'created', 0);

const item = '/api/v1/namespaces/written/configmaps/item-{n}';
const configMap = (name: string, more: object = {}) =>
  JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, ...more }, data: kibibyte });
const labels = '{"metadata":{"labels":{"n":"{n}"}}}';
/** So many that a run does not come to their end. */
const deletable = sized(160_000, 3000);

interface Row {
  readonly name: string;
  readonly load: Omit<Load, 'protocol'>;
  /** The namespace whose objects it deletes. */
  readonly empties?: string;
}

const patch = (type: string, body: string): Row['load'] => ({
  method: 'PATCH',
  path: item,
  wrap: itemCount,
  contentType: `application/${type}`,
  body,
});

const rows: readonly Row[] = [
  {
    name: 'get',
    load: { method: 'GET', path: '/api/v1/namespaces/lists/configmaps/item-0' },
  },
  {
    name: 'create',
    load: { method: 'POST', path: '/api/v1/namespaces/created/configmaps', body: configMap('{p}-{n}') },
  },
  {
    name: 'update',
    load: { method: 'PUT', path: item, wrap: itemCount, body: configMap('item-{w}', { labels: { n: '{n}' } }) },
  },
  { name: 'patch (merge)', load: patch('merge-patch+json', labels) },
  { name: 'patch (strategic)', load: patch('strategic-merge-patch+json', labels) },
  {
    name: 'patch (JSON)',
    load: patch('json-patch+json', '[{"op":"add","path":"/data/n","value":"{n}"}]'),
  },
  {
    name: 'apply',
    load: {
      ...patch('apply-patch+yaml', configMap('item-{w}', { labels: { applied: '{n}' } })),
      path: `${item}?fieldManager=bench&force=true`,
    },
  },
  {
    name: 'delete',
    load: { method: 'DELETE', path: '/api/v1/namespaces/deleted-{p}/configmaps/item-{n}', wrap: deletable },
    empties: 'deleted-{p}',
  },
  {
    name: `list ${figure(itemCount)} x 1 KiB`,
    load: { method: 'GET', path: '/api/v1/namespaces/lists/configmaps' },
  },
];

const measurements = rows
  .flatMap(({ name, load, empties }) =>
    (['http/1.1', 'h2'] as const).map((protocol) => {
      // `{p}`: names of one protocol are not those of the other.
      const own = (text: string) => text.replaceAll('{p}', protocol === 'h2' ? 'h2' : 'h1');
      return {
        title: `${name}, ${protocol === 'h2' ? 'HTTP/2' : 'HTTP/1.1'}`,
        load: { ...load, protocol, path: own(load.path), body: load.body && own(load.body) },
        empties: empties && own(empties),
      };
    }),
  )
  .filter(({ title }) => isWanted(title));
const upstreamRates = await measureUpstream(bench, measurements);

printNote(
  `${clients} clients, ${bench.seconds} s each. "slow sync" (fsyncs over 32 ms), "full GC" and "stolen ms" (CPU steal time) belong to "half p99".`,
);
if (process.env['BALSA_BENCH_HALF'] === 'goal')
  printNote('BALSA_BENCH_HALF=goal has no effect: no row has a goal, so "half p99" is at half the measured rate.');
await printFloor(bench);
printHead('request');
const printed = new Rows();
for (const { title, load, empties } of measurements) {
  if (empties !== undefined) await fillConfigMaps(client, empties, deletable);
  const result = await bench.run(load, () => printed.begin());
  const perSecond = result.count / result.seconds / 2;
  await printed.print(title, result, {
    async half() {
      let before = bench.disturbances();
      const paced = await bench.run({ ...load, perSecond, from: result.next }, () => {
        before = bench.disturbances();
      });
      const after = bench.disturbances();
      return {
        ...paced,
        slowSyncs: after.slowSyncs - before.slowSyncs,
        collections: after.collections - before.collections,
        stolenMs: after.stolenMs - before.stolenMs,
      };
    },
    upstream: upstreamRates.get(title),
  });
}

await printFloor(bench);

printHead('watch');
for (const watchers of sized([100, 5000], [100])) {
  const title = `watch, ${watchers.toLocaleString('en')} watchers, events`;
  if (!isWanted(title)) continue;
  const changes = sized(300_000, 1000) / watchers;
  const namespace = `watched-${watchers}`;
  await client.create(namespaces, { metadata: { name: namespace }, spec: {} });
  let began = 0;
  const result = await bench.run(
    {
      clients: watchers,
      protocol: 'http/1.1',
      method: 'GET',
      path: `/api/v1/namespaces/${namespace}/configmaps?watch=1&resourceVersion=0`,
      frames: watchers * changes,
    },
    () => {
      began = performance.now();
      printed.begin();
      void each(changes, (index) =>
        client.create(configmaps, { metadata: { namespace, name: `seen-${index}` }, data: kibibyte }),
      );
    },
  );
  await printed.print(title, result, {
    count: watchers * changes,
    seconds: (performance.now() - began) / 1000,
  });
}

const { rss, heapUsed } = process.memoryUsage();
printNote(`Server process: ${Math.round(rss / 2 ** 20)} MiB resident, ${Math.round(heapUsed / 2 ** 20)} MiB heap`);
await bench.stop();
process.exit(0);
