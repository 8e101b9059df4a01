import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { findCondition, withCondition } from '../../apimachinery/conditions.ts';
import type { IPAddress, ServiceCIDR } from '../../apimachinery/types/networking-v1.ts';
import { ipaddresses, servicecidrs } from '../../apimachinery/types/resources.ts';
import { IpRange, parseIp } from '../../lib/ip.ts';
import type { ControllerContext } from '../controller-context.ts';
import { isTerminating } from '../workload/pod-state.ts';

const finalizer = 'networking.k8s.io/service-cidr-finalizer';
const managedBy = 'ipaddress.kubernetes.io/managed-by';
const allocator = 'ipallocator.k8s.io';
/** Every server has heard by then that the range is being deleted, and gives no address of it any more. */
const graceMs = 10_000;

type Condition = NonNullable<NonNullable<ServiceCIDR['status']>['conditions']>[number];

const rangesOf = ({ spec }: ServiceCIDR): IpRange[] => (spec?.cidrs ?? []).map((cidr) => new IpRange(cidr));

function holds(range: IpRange, name: string): boolean {
  const ip = parseIp(name);
  return ip !== undefined && range.contains(ip);
}

function surrounds(outer: IpRange, inner: IpRange): boolean {
  return outer.contains({ family: inner.family, value: inner.first }) && outer.size >= inner.size;
}

/** Whether every address in use would still be of some range without this one, and without the others that are being deleted. */
export function canGo(cidr: ServiceCIDR, all: readonly ServiceCIDR[], addresses: readonly IPAddress[]): boolean {
  const others = all
    .filter((other) => other.metadata.name !== cidr.metadata.name && !isTerminating(other))
    .flatMap(rangesOf);
  const ranges = rangesOf(cidr);
  if (ranges.every((range) => others.some((other) => surrounds(other, range)))) return true;
  return !addresses.some(
    ({ metadata }) =>
      metadata.labels?.[managedBy] === allocator &&
      ranges.some((range) => holds(range, metadata.name!)) &&
      !others.some((other) => holds(other, metadata.name!)),
  );
}

/** Makes ranges of service addresses Ready, and keeps those that are deleted until no service has an address of theirs. */
export function startServiceCidrController(context: ControllerContext, workers: number): void {
  /** When each range was first seen to be terminating, by UID. Its timestamp is of another server's clock. */
  const terminatingSince = new Map<string | undefined, number>();
  const queue = context.reconciler('servicecidrs', workers, async (name) => {
    const cidr = cidrs.lister.get(name);
    if (cidr === undefined) return;
    await unlessNotFound(isTerminating(cidr) ? letGo(cidr) : welcome(cidr));
  });
  // A range more or less may let another go, or hold it.
  const all = (): void => {
    for (const { metadata } of cidrs.lister.list()) queue.add(metadata.name!);
  };
  const cidrs = context.watch(servicecidrs, {
    onAdd: all,
    onUpdate: ({ metadata }) => queue.add(metadata.name!),
    onDelete: ({ metadata }) => {
      terminatingSince.delete(metadata.uid);
      all();
    },
  });
  const used = ({ metadata }: IPAddress): void => {
    for (const cidr of cidrs.lister.list()) {
      if (isTerminating(cidr) && rangesOf(cidr).some((range) => holds(range, metadata.name!))) {
        queue.add(cidr.metadata.name!);
      }
    }
  };
  const addresses = context.watch(ipaddresses, { onAdd: used, onDelete: used });

  async function setReady(cidr: ServiceCIDR, condition: Partial<Condition>): Promise<void> {
    const current = findCondition(cidr.status?.conditions, 'Ready');
    if (current?.status === condition.status) return;
    const ready = { type: 'Ready', reason: '', message: '', ...condition } as Condition;
    const status = { ...cidr.status, conditions: withCondition(cidr.status?.conditions, ready, context.now()) };
    await context.client.update(servicecidrs, { ...cidr, status }, { subresource: 'status' });
  }

  async function welcome(cidr: ServiceCIDR): Promise<void> {
    const finalizers = cidr.metadata.finalizers ?? [];
    if (!finalizers.includes(finalizer)) {
      const metadata = { ...cidr.metadata, finalizers: [...finalizers, finalizer] };
      // The update comes back as an event; the condition follows then.
      await context.client.update(servicecidrs, { ...cidr, metadata });
      return;
    }
    await setReady(cidr, { status: 'True', message: 'Kubernetes Service CIDR is ready' });
  }

  async function letGo(cidr: ServiceCIDR): Promise<void> {
    if (!cidr.metadata.finalizers?.includes(finalizer)) return;
    const { client, clock } = context;
    const since = terminatingSince.getOrInsert(cidr.metadata.uid, clock.elapsed());
    if (!canGo(cidr, cidrs.lister.list(), addresses.lister.list())) {
      await setReady(cidr, {
        status: 'False',
        reason: 'Terminating',
        message:
          'There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR',
      });
      return;
    }
    const leftMs = since + graceMs - clock.elapsed();
    if (leftMs > 0) return queue.addAfter(cidr.metadata.name!, leftMs);
    if (!canGo(cidr, (await client.list(servicecidrs)).items, (await client.list(ipaddresses)).items))
      return queue.addAfter(cidr.metadata.name!, graceMs);
    const finalizers = (cidr.metadata.finalizers ?? []).filter((one) => one !== finalizer);
    await context.client.update(servicecidrs, { ...cidr, metadata: { ...cidr.metadata, finalizers } });
  }
}
