import type { WebSocket } from 'ws';
import type { Table } from '../../daemon/apimachinery/table.ts';
import { resourceName } from '../../daemon/client/resource-path.ts';
import { sleepUnlessAborted } from '../../daemon/lib/bounded-wait.ts';
import { repeat } from '../../daemon/lib/periodic.ts';
import { GetRequest_Format } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { get } from '../objects/objects.ts';
import { consumptionOf, type PodMetrics, podMetrics } from '../objects/resource-metrics.ts';
import type { ClusterViewOptions } from './cluster-view.ts';
import { resolveKind } from './discovery.ts';
import { failureText } from './failure.ts';
import type { StreamHandler } from './http-server.ts';
import { textIn } from './parameters.ts';
import { idOf, type ListView, type PodUsage, type Streams } from './protocol.ts';

type Scope = ClusterViewOptions['scope'];

const listIntervalMs = 2000;
export const usageIntervalMs = 5000;
/** A read is followed by a pause this many times as long, so that a large list takes a bounded share of the server. */
const backoffFactor = 5;
const maxBackoffMs = 20_000;
const maxCellLength = 500;

export function poll(
  socket: WebSocket,
  intervalMs: number,
  closed: AbortSignal,
  read: () => Promise<object>,
): Promise<void> {
  let sent = '';
  return repeat(intervalMs, closed, async () => {
    const started = performance.now();
    const text = JSON.stringify(await read());
    if (text !== sent) await new Promise((done) => socket.send(text, done));
    sent = text;
    const backoffMs = Math.min(maxBackoffMs, (performance.now() - started) * backoffFactor);
    if (backoffMs > intervalMs) await sleepUnlessAborted(backoffMs - intervalMs, closed);
  });
}

/** Reads the chosen namespace, or without one as much as the user may see. */
async function inScope<T>(
  { only, fallback }: Scope,
  chosen: string,
  read: (namespace: string) => Promise<T>,
): Promise<T> {
  const namespace = chosen || only || '';
  try {
    return await read(namespace);
  } catch (error) {
    if (namespace !== '' || !isForbidden(error)) throw error;
    return read(fallback);
  }
}

function cellText(cell: unknown): string {
  const text = typeof cell === 'object' && cell !== null ? JSON.stringify(cell) : String(cell ?? '');
  return text.length > maxCellLength ? `${text.slice(0, maxCellLength)}…` : text;
}

/** Leaves out the rows' annotations, which may hold a copy of a Secret. */
function contentOf(kind: string, { columnDefinitions, rows }: Table): Pick<ListView, 'columns' | 'rows'> {
  if (!columnDefinitions) throw new Error(`the server has no table of ${kind}`);
  return {
    columns: columnDefinitions.map(({ name, description, priority }) => ({ name, description, wide: priority > 0 })),
    rows: (rows ?? []).map(({ cells, object }) => {
      const { namespace = '', name = '', labels = {} } = object?.metadata ?? {};
      return {
        id: idOf({ kind, namespace, name }),
        cells: cells.map(cellText),
        labels: Object.entries(labels)
          .map(([key, value]) => `${key}=${value}`)
          .join(' '),
      };
    }),
  };
}

/** Polls instead of watching: the server writes ages into the cells, and some kinds have no watch. */
export const streamList =
  (client: ControlClient, scope: Scope): StreamHandler =>
  async (socket, parameters, closed) => {
    const [kind, chosen] = [textIn(parameters, 'kind'), textIn(parameters, 'namespace')];
    let list: ListView | undefined;
    await poll(socket, listIntervalMs, closed, async (): Promise<Streams['list']['message']> => {
      try {
        const resource = await resolveKind(client, kind);
        const { namespaced } = resource;
        const read = async (namespace: string): Promise<ListView> => {
          const request = { resource: resourceName(resource), namespace, allNamespaces: namespace === '' };
          const table = await get<Table>(client, { ...request, format: GetRequest_Format.TABLE }, closed);
          return { namespaced, namespace, ...contentOf(kind, table) };
        };
        list = await (namespaced ? inScope(scope, chosen, read) : read(''));
        return { list };
      } catch (error) {
        if (isForbidden(error) || isNotFound(error)) list = undefined;
        return { list, error: failureText(error) };
      }
    });
  };

const usageOf = ({ metadata, containers }: PodMetrics): [string, PodUsage] => [
  idOf({ kind: 'Pod', ...metadata }),
  {
    ...consumptionOf(containers.map(({ usage }) => usage)),
    containers: containers.map(({ name, usage }) => ({ name, ...consumptionOf([usage]) })),
  },
];

export const streamUsage =
  (client: ControlClient, scope: Scope): StreamHandler =>
  async (socket, parameters, closed) => {
    const [chosen, name] = [textIn(parameters, 'namespace'), textIn(parameters, 'name')];
    const api = apiOf(client, { signal: closed });
    const read = async (namespace: string): Promise<readonly PodMetrics[]> =>
      name === '' ? api.items(podMetrics, { namespace }) : [await api.get(podMetrics, { namespace, name })];
    await poll(socket, usageIntervalMs, closed, async (): Promise<Streams['usage']['message']> => {
      const time = Math.round(Date.now() / 1000);
      try {
        return { time, pods: Object.fromEntries((await inScope(scope, chosen, read)).map(usageOf)) };
      } catch (error) {
        // A pod that does not run has no metrics.
        if (name !== '' && isNotFound(error)) return { time, pods: {} };
        return {
          time,
          pods: {},
          error: isForbidden(error) ? 'You may not read the metrics of pods.' : `No metrics: ${failureText(error)}`,
        };
      }
    });
  };
