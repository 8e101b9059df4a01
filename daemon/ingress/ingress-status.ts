import { isApiError } from '../apimachinery/api-error.ts';
import { type IngressNodeChoice, ingressNodeSelector } from '../apimachinery/balsa/ingress-nodes.ts';
import { isOurs, type ProxySettings, traefikClassName } from '../apimachinery/ingress-class.ts';
import { keyOf, splitKey } from '../apimachinery/object-key.ts';
import type { Ingress } from '../apimachinery/types/networking-v1.ts';
import { ingressclasses, ingresses, nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { createWorkQueue } from '../client/work-queue.ts';
import { formatArrivals, writeHostRecord } from '../haproxy/host-record.ts';
import { MissingIngressNodes } from '../haproxy/missing-ingress-nodes.ts';
import { onChange, type References } from '../haproxy/referenced-objects.ts';
import { roundPauseMs } from '../haproxy/routing.ts';
import {
  conflictOf,
  type RouteStatusWriter,
  type ServingNode,
  servesTheSame,
  servingNodes,
} from '../haproxy/serving-nodes.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { hostOwners, hostRecordData, readHostRecord } from './host-owners.ts';
import { createOwnClass, publishSettings, syncNginxClass } from './ingress-classes.ts';
import { IngressObjects } from './ingress-objects.ts';
import { ProxyService } from './proxy-service.ts';
import { ingressRouting } from './routing.ts';

export interface IngressStatusOptions extends IngressNodeChoice {
  /** Acts as `system:serviceaccount:kube-system:balsa-ingress-status`. */
  readonly client: ApiClient;
  readonly servesNginxClass: boolean;
  readonly exclusiveHosts: boolean;
  readonly settings?: ProxySettings;
  /** Ends a start that waits, as for an unreadable Ingress. */
  readonly signal?: AbortSignal;
  readonly logger: Logger;
}

/** Whether an Ingress is served does not depend on its Services and Secrets. */
const noReferences: References = {
  service: () => undefined,
  slicesOf: () => [],
  secret: () => undefined,
  configMap: () => undefined,
};

const addressesOf = (ingress: Ingress): string[] =>
  (ingress.status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname ?? '');

function servingAddresses(all: readonly ServingNode[], key: string): string[] {
  return all
    .filter(({ report }) => report === undefined || (report.ports.ingress?.length && !report.rejected.includes(key)))
    .filter((node) => !conflictOf(node, key)?.isTotal)
    .flatMap(({ addresses }) => addresses)
    .sort();
}

async function writeAddresses(client: ApiClient, key: string, addresses: readonly string[]): Promise<void> {
  const loadBalancer = { ingress: addresses.length === 0 ? null : addresses.map((ip) => ({ ip })) };
  try {
    await client.patch(
      ingresses,
      splitKey(key),
      { status: { loadBalancer } },
      { type: 'merge', subresource: 'status' },
    );
  } catch (error) {
    if (!isApiError(error, 'NotFound')) throw error;
  }
}

/** For `--disable ingress`: our Ingresses lose their addresses, and the class `nginx` is given back. */
export async function withdrawFromIngresses(client: ApiClient): Promise<void> {
  const classes = (await client.list(ingressclasses)).items;
  for (const ingress of (await client.list(ingresses)).items)
    if (isOurs(ingress, classes) && addressesOf(ingress).length > 0) await writeAddresses(client, keyOf(ingress), []);
  await syncNginxClass(client, classes, false);
}

/**
 * The cluster's part of ingress, run by the leader: keeps the IngressClasses, the proxy's Service and the record of hosts, and writes to each Ingress's
 * status the addresses of the nodes that serve it.
 */
export async function startIngressStatus(options: IngressStatusOptions): Promise<RouteStatusWriter> {
  const { client, logger, exclusiveHosts: exclusive, settings = {} } = options;
  const changed = (): void => loop.request();
  const objects = new IngressObjects(client, logger, changed);
  const nodeInformer = objects.informers.informer(nodes, ingressNodeSelector(options));
  const service = new ProxyService(client, logger, changed);
  const recorder = createEventRecorder(client, { component: 'balsa-ingress', logger });
  const missingNodes = new MissingIngressNodes(options, recorder);
  const queue = createWorkQueue('ingress_status', { logger });
  /** By key. Another controller's Ingress is not in it. */
  let wanted = new Map<string, readonly string[]>();
  /** The addresses that Balsa had given an Ingress when it moved to another controller. */
  const left = new Map<string, readonly string[]>();
  let hasOwnClass = false;

  const sync = async (): Promise<void> => {
    const read = objects.read();
    if (read === undefined || !nodeInformer.hasSynced()) return;
    const recorded = { ...readHostRecord(read.record), exclusive };
    const { served, arrivals } = ingressRouting({
      ingresses: read.ours,
      settings: read.settings,
      recorded,
      references: noReferences,
      httpPort: 80,
      httpsPort: 0,
    });
    const data = { ...hostRecordData(hostOwners(read.ours, recorded)), ingresses: formatArrivals(arrivals) };
    // Without a record, an address in a status would count as one from before an upgrade.
    if (recorded.arrivals === undefined && arrivals.size > 0) return writeHostRecord(client, read.record, data);
    const serving = read.ours.length === 0 ? [] : servingNodes(nodeInformer.lister.list());
    missingNodes.check(read.ours, serving);
    const before = wanted;
    wanted = new Map(
      read.ours
        .map(keyOf)
        .map((key) => [key, served.has(`Ingress/${key}`) ? servingAddresses(serving, `Ingress/${key}`) : []]),
    );
    for (const [key, addresses] of before) if (!wanted.has(key)) left.set(key, addresses);
    for (const key of left.keys()) queue.add(key);
    for (const ingress of read.ours)
      if (wanted.get(keyOf(ingress))?.join() !== addressesOf(ingress).join()) queue.add(keyOf(ingress));

    const classes = objects.classes.lister.list();
    if (!hasOwnClass) await createOwnClass(client, classes, settings);
    hasOwnClass = true;
    await publishSettings(client, classes, settings);
    await syncNginxClass(client, classes, options.servesNginxClass);
    if (read.record !== undefined || exclusive) await writeHostRecord(client, read.record, data);
    const servesTraefikClass = isOurs({ metadata: {}, spec: { ingressClassName: traefikClassName } }, classes);
    await service.sync(
      nodeInformer.lister.list(),
      read.ours.length > 0,
      servesTraefikClass && read.settings.traefikClass === true,
    );
  };
  const loop = new SyncLoop({
    sync,
    get minInterval() {
      return roundPauseMs(wanted.size);
    },
    maxInterval: 600_000,
    failure: 'cannot update Ingresses',
    logger,
  });

  const reconcile = async (key: string): Promise<void> => {
    const ingress = objects.ingresses.lister.get(key);
    const current = ingress === undefined ? '' : addressesOf(ingress).join();
    const addresses = wanted.get(key) ?? (left.get(key)?.join() === current ? [] : undefined);
    if (ingress !== undefined && addresses !== undefined && addresses.join() !== current)
      await writeAddresses(client, key, addresses);
    left.delete(key);
  };

  onChange(nodeInformer, changed, servesTheSame);
  objects.ingresses.addHandler({
    onUpdate(ingress) {
      const addresses = wanted.get(keyOf(ingress));
      if (addresses !== undefined && addresses.join() !== addressesOf(ingress).join()) changed();
    },
  });
  const giveUp = (): void => void objects.informers.stop();
  options.signal?.addEventListener('abort', giveUp);
  await objects.informers.start();
  options.signal?.removeEventListener('abort', giveUp);
  if (options.signal?.aborted !== true) queue.run(reconcile, 2);
  changed();
  return {
    warning: () => missingNodes.warning,
    async stop() {
      await Promise.all([loop.stop(), service.stop()]);
      await queue.shutDown();
      await objects.informers.stop();
      await recorder.flush();
    },
  };
}
