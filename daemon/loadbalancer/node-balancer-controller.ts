import { isDeepStrictEqual } from 'node:util';
import { isApiError } from '../apimachinery/api-error.ts';
import { findCondition, isConditionTrue, isPodTerminal } from '../apimachinery/conditions.ts';
import { serviceKeyOf } from '../apimachinery/endpoint-slices.ts';
import { hostPortsOf } from '../apimachinery/host-ports.ts';
import { areAgentsInCloud } from '../apimachinery/node-addresses.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import { formatTime } from '../apimachinery/time.ts';
import type { Pod, Service } from '../apimachinery/types/core-v1.ts';
import { endpointslices, nodes, pods, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createWorkQueue } from '../client/work-queue.ts';
import type { Logger } from '../lib/logger.ts';
import { awsControllerName, isForAwsController } from './aws-services.ts';
import { wantsAddress } from './load-balancer-class.ts';
import { type Assignment, assignNodes } from './node-assignment.ts';
import { conditionType, fieldManager, hasForeignAddress, portKey } from './node-balancing.ts';
import { installedLoadBalancer } from './other-load-balancers.ts';

export interface NodeBalancerControllerOptions {
  /** Acts as `system:serviceaccount:kube-system:service-controller`. */
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  /** The API groups of the CRDs that are installed. */
  readonly customGroups: () => readonly string[];
  readonly lacksProxy?: boolean;
  readonly hasNodePools?: boolean;
  /** This server has `--cloud-provider external`. Any node that has it counts too. */
  readonly isInCloud?: boolean;
  readonly logger: Logger;
}

/** How long a Service is left alone after someone else has removed its addresses. */
const standBackMs = 600_000;
const resyncMs = 30_000;
/** Ports are shared, so all Services are assigned together. */
const everything = 'all';
const byService = 'load-balancer-service';
const byHostPort = 'load-balancer-host-port';

const hostPortKeys = (pod: Pod): string[] =>
  isPodTerminal(pod) ? [] : hostPortsOf(pod).map((port) => `${pod.spec.nodeName} ${portKey(port)}`);

const conditionOf = (service: Service) => findCondition(service.status?.conditions, conditionType);
const isConcerned = (service: Service): boolean => wantsAddress(service) || conditionOf(service) !== undefined;

/** The patch of the status, if it must change. Without an assignment, all that is ours is taken out. */
function statusPatch(service: Service, assignment: Assignment | undefined): object | undefined {
  const old = conditionOf(service);
  const others = service.status?.conditions?.filter((condition) => condition !== old) ?? [];
  if (assignment === undefined)
    return old && { conditions: others, ...(hasForeignAddress(service) ? {} : { loadBalancer: { ingress: null } }) };
  const { addresses, reason, message } = assignment;
  const ports = (service.spec.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));
  // `Proxy` keeps service proxies from capturing the addresses of other nodes.
  const ingress = addresses.map((ip) => ({ ip, ipMode: 'Proxy', ports }));
  const status = addresses.length > 0 ? 'True' : 'False';
  const lastTransitionTime = old?.status === status ? old.lastTransitionTime : formatTime(new Date());
  const condition = { type: conditionType, status, reason, message, lastTransitionTime };
  if (isDeepStrictEqual([old, service.status?.loadBalancer?.ingress ?? []], [condition, ingress])) return undefined;
  return { conditions: [...others, condition], loadBalancer: { ingress: ingress.length > 0 ? ingress : null } };
}

async function patchStatus(client: ApiClient, { metadata }: Service, status: object): Promise<void> {
  const { namespace = '', name = '', resourceVersion } = metadata;
  const patch = { metadata: { resourceVersion }, status };
  await client.patch(services, { namespace, name }, patch, { type: 'merge', subresource: 'status', fieldManager });
}

/** For `--disable load-balancer`: nothing serves on the nodes' addresses any more. */
export async function withdrawNodeAddresses(client: ApiClient): Promise<void> {
  for (const service of (await client.list(services)).items) {
    const status = statusPatch(service, undefined);
    if (status !== undefined) await patchStatus(client, service, status);
  }
}

/** Gives LoadBalancer Services the addresses of the nodes on which their ports are free. Run by the leader, when there is no pool. */
export async function startNodeBalancerController(
  options: NodeBalancerControllerOptions,
): Promise<{ stop(): Promise<void> }> {
  const { client, informers, logger } = options;
  const serviceInformer = informers.informer(services);
  const nodeInformer = informers.informer(nodes);
  const sliceInformer = informers.informer(endpointslices);
  const podInformer = informers.informer(pods);
  const recorder = createEventRecorder(client, { component: 'service-controller', logger });
  const queue = createWorkQueue('node-load-balancer', { logger });
  const clearedAt = new Map<string, number>();
  const unsubscribe: (() => void)[] = [];
  let isFollowing = false;
  let isActive = false;

  function follow<T>(informer: Informer<T>, matters: (object: T) => boolean, batchMs: number): void {
    const changed = (...states: T[]): void => {
      if (states.some(matters)) queue.addAfter(everything, batchMs);
    };
    unsubscribe.push(informer.addHandler({ logger, onAdd: changed, onUpdate: changed, onDelete: changed }));
  }
  /** A cluster without LoadBalancer Services pays for none of this. */
  function followTheRest(): void {
    isFollowing = true;
    sliceInformer.addIndex(byService, (slice) => [serviceKeyOf(slice)]);
    podInformer.addIndex(byHostPort, hostPortKeys);
    follow(nodeInformer, () => isActive, 200);
    follow(podInformer, (pod) => isActive && hostPortKeys(pod).length > 0, 200);
    follow(
      sliceInformer,
      (slice) => serviceInformer.lister.get(serviceKeyOf(slice))?.spec.externalTrafficPolicy === 'Local',
      50,
    );
  }

  async function write(service: Service, assignment: Assignment | undefined): Promise<void> {
    const status = statusPatch(service, assignment);
    if (status === undefined) return;
    await patchStatus(client, service, status);
    if (assignment === undefined || assignment.message === conditionOf(service)?.message) return;
    const { reason, message } = assignment;
    const type = ['Served', 'Waiting', 'AnotherLoadBalancer'].includes(reason) ? 'Normal' : 'Warning';
    recorder.event(service, type, reason === 'Served' ? 'EnsuredLoadBalancer' : reason, message);
  }

  async function reconcile(): Promise<void> {
    const all = serviceInformer.lister.list();
    const concerned = all.filter(isConcerned);
    isActive = concerned.length > 0;
    if (!isActive) return;
    if (!isFollowing) followTheRest();
    queue.addAfter(everything, resyncMs);
    const now = performance.now();
    for (const [uid, at] of clearedAt) if (now - at >= standBackMs) clearedAt.delete(uid);
    for (const { metadata, spec, status } of concerned) {
      const wasServed = spec.type === 'LoadBalancer' && isConditionTrue(status?.conditions, conditionType);
      if (wasServed && !status?.loadBalancer?.ingress?.length) clearedAt.set(metadata.uid ?? '', now);
    }
    const installed = installedLoadBalancer(options.customGroups());
    const isInCloud = options.isInCloud || areAgentsInCloud(nodeInformer.lister.list());
    const assignments = assignNodes({
      services: all,
      lacksProxy: options.lacksProxy === true,
      hasNodePools: options.hasNodePools,
      nodes: nodeInformer.lister.list(),
      slicesOf: (service) => sliceInformer.lister.byIndex(byService, keyOf(service)),
      hostPortUser: (node, port) => podInformer.lister.byIndex(byHostPort, `${node} ${port}`).map(keyOf)[0],
      otherLoadBalancer(service) {
        if (isForAwsController(service, options.customGroups())) return `it asks for ${awsControllerName}`;
        if (isInCloud) return 'the cluster runs with --cloud-provider external';
        if (installed !== undefined) return `the CRDs of ${installed} are installed`;
        return clearedAt.has(service.metadata.uid ?? '')
          ? "it removed the nodes' addresses from this Service"
          : undefined;
      },
    });
    for (const service of concerned)
      await write(service, assignments.get(service)).catch((err: unknown) => {
        // After a conflict, the informer brings the newer Service.
        if (isApiError(err, 'Conflict') || isApiError(err, 'NotFound')) return;
        logger.warn({ err, service: keyOf(service) }, 'cannot write the status of a LoadBalancer Service');
      });
  }

  const hasNodeFrontend = ({ spec }: Service): boolean => spec.type === 'NodePort' || spec.externalIPs !== undefined;
  follow(serviceInformer, (service) => isConcerned(service) || (isActive && hasNodeFrontend(service)), 50);
  await informers.start();
  queue.run(reconcile, 1);
  return {
    async stop() {
      await queue.shutDown();
      for (const stop of unsubscribe) stop();
      await recorder.flush();
    },
  };
}
