import { Registry } from 'prom-client';
import t from 'tap';
import { sampledMetric } from './sampled-metric.ts';

for (const [name, type] of [
  ['cpu_seconds_total', 'counter'],
  ['memory_bytes', 'gauge'],
])
  t.test(`${name} is a ${type} with the last value`, async (t) => {
    const registry = new Registry();
    const metric = sampledMetric(registry, name, 'Help', ['pod']);
    metric.set({ pod: 'a' }, 7);
    metric.set({ pod: 'a' }, 2.5);
    metric.set({ pod: 'b' }, 0);
    sampledMetric(registry, `node_${name}`, 'Help').set({}, 3);
    const text = await registry.metrics();
    t.match(text, `# TYPE ${name} ${type}\n${name}{pod="a"} 2.5\n${name}{pod="b"} 0\n`);
    t.match(text, `# TYPE node_${name} ${type}\nnode_${name} 3\n`);
  });
