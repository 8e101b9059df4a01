// The objects that a bundle reads through the Kubernetes API: nodes and events to show, and Secrets and charts' values to hide.

import { parse } from 'yaml';
import type { HelmChart } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import { helmchartconfigs, helmcharts } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Event, Node } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { Addressable } from '../../daemon/client/resource-path.ts';
import { apiOf } from '../client/api-client.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { eventHeadings, eventRow, inOrder } from '../objects/event-rows.ts';
import { formatColumns } from '../output/columns.ts';
import type { SecretValues } from './secret-values.ts';

export interface ApiReader {
  readonly client: ControlClient;
  /** The timeout for each page. */
  readonly timeoutMs: number;
}

const maxEvents = 10_000;
const maxEventLength = 4096;

export async function* listAll<T extends KubernetesObject>(
  { client, timeoutMs }: ApiReader,
  resource: Addressable<T>,
  fieldSelector?: string,
): AsyncGenerator<T> {
  let next = '';
  do {
    const signal = AbortSignal.timeout(timeoutMs);
    const listing = apiOf(client, { signal }).list(resource, { fieldSelector, limit: 250, continue: next });
    const page = await listing.catch((error: unknown) => {
      throw signal.aborted ? new Error(`timed out after ${timeoutMs / 1000} s`) : error;
    });
    yield* page.items;
    next = page.metadata?.continue ?? '';
  } while (next !== '');
}

/** Returns the newest events, oldest first, and how many there are in all. */
export async function readEvents(api: ApiReader): Promise<{ events: readonly Event[]; total: number }> {
  let events: Event[] = [];
  let total = 0;
  for await (const event of listAll(api, resources.events)) {
    total++;
    if (events.push(event) > 2 * maxEvents) events = inOrder(events).slice(-maxEvents);
  }
  return { events: inOrder(events).slice(-maxEvents), total };
}

/** Messages are scrubbed before they are cut, so that the cut leaves no half of a value. */
export function printEvents(events: readonly Event[], now: Date, scrub: (text: string) => string): string {
  const rows = events.map((event) => [
    event.metadata.namespace ?? '',
    ...eventRow({ ...event, message: scrub(event.message ?? '').slice(0, maxEventLength) }, now.getTime()),
  ]);
  return formatColumns(['namespace', ...eventHeadings], rows);
}

export const printNodeVersions = (nodes: readonly Node[]): string =>
  formatColumns(
    ['node', 'kubelet', 'runtime', 'system', 'kernel', 'architecture'],
    nodes.map(({ metadata, status }) => {
      const { kubeletVersion, containerRuntimeVersion, osImage, kernelVersion, architecture } = status?.nodeInfo ?? {};
      const cells = [metadata.name, kubeletVersion, containerRuntimeVersion, osImage, kernelVersion, architecture];
      return cells.map((cell) => cell || '-');
    }),
  );

function addLeaves(values: SecretValues, key: string, value: unknown): void {
  if (typeof value === 'string') values.addSetting(key, value);
  if (typeof value !== 'object' || value === null) return;
  // The value may be a name-value pair, as in a list of environment variables.
  const name = (value as { name?: unknown }).name;
  for (const [field, child] of Object.entries(value)) {
    const named = field === 'value' && typeof name === 'string' ? name : field;
    addLeaves(values, Array.isArray(value) ? key : named, typeof child === 'number' ? String(child) : child);
  }
}

function addChart(values: SecretValues, { spec }: HelmChart): void {
  addLeaves(values, 'values', spec?.values);
  for (const [path, value] of Object.entries(spec?.set ?? {}))
    values.addSetting(path.split('.').at(-1)!, String(value));
  for (const url of [spec?.repo, spec?.chart]) if (url?.includes('@')) values.add('url', url);
  const content = spec?.valuesContent ?? '';
  try {
    addLeaves(values, 'values', parse(content, { schema: 'failsafe', logLevel: 'error' }));
  } catch {
    values.add('values', content); // helm's error may quote any line of what is not YAML.
  }
}

/** Adds the values of all Secrets and HelmCharts, and pods' variables that are named as credentials. Rejects if any is unknown. */
export async function addClusterSecrets(api: ApiReader, values: SecretValues): Promise<void> {
  // A release is one compressed blob of up to a mebibyte.
  for await (const { data } of listAll(api, resources.secrets, 'type!=helm.sh/release.v1'))
    for (const [key, value] of Object.entries(data ?? {})) values.add(key, Buffer.from(value, 'base64'));
  for await (const { spec } of listAll(api, resources.pods))
    for (const { env = [] } of [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])])
      for (const { name, value = '' } of env) values.addVariable(name, value);
  for (const resource of [helmcharts, helmchartconfigs])
    try {
      for await (const chart of listAll(api, resource as Addressable<HelmChart>)) addChart(values, chart);
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
}
