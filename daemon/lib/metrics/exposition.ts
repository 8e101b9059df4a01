import type { Registry } from 'prom-client';
import { inTimeSlices, TimeSlices } from '../time-slices.ts';

interface Sample {
  /** Default: the metric's. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, unknown>>;
  readonly value: number;
}

const escaped = (text: string): string => text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');

function labelValue(value: unknown): string {
  const text = String(value);
  return /[\\\n"]/.test(text) ? escaped(text).replaceAll('"', '\\"') : text;
}

function lineOf(name: string, { metricName = name, labels = {}, value }: Sample): string {
  const pairs = Object.keys(labels).map((label) => `${label}="${labelValue(labels[label])}"`);
  const number = value === Infinity ? '+Inf' : value === -Infinity ? '-Inf' : value;
  return `${metricName}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${number}`;
}

/** As `registry.metrics()`, in time slices: each resource that clients use adds some hundred lines. */
export async function expositionText(registry: Registry): Promise<string> {
  const texts: string[] = [];
  const slices = new TimeSlices('large');
  for (const { name } of registry.getMetricsAsArray()) {
    if (slices.isOver()) await slices.yield();
    const metric = await registry.getSingleMetric(name)?.get();
    if (metric === undefined) continue;
    const lines = [`# HELP ${name} ${escaped(metric.help)}`, `# TYPE ${name} ${metric.type}`];
    await inTimeSlices<Sample>(metric.values, (sample) => lines.push(lineOf(name, sample)));
    texts.push(lines.join('\n'));
  }
  return `${texts.join('\n\n')}\n`;
}
