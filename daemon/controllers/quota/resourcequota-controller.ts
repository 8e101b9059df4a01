import { keyOf } from '../../apimachinery/object-key.ts';
import { inScope, usageOf } from '../../apimachinery/quota-usage.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { persistentvolumeclaims, pods, resourcequotas, services } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { sameStatus } from '../workload/status-equal.ts';
import { countUsage, keepCharges } from './count-usage.ts';
import { CountedKinds } from './counted-kinds.ts';

/** Everything is counted again this often, whatever has been seen of it. */
const resyncMs = 5 * 60_000;
/** Changes of one namespace within this time are counted together. */
const gatherMs = 100;
/** While a kind that the quota limits is not served, or cannot be listed. */
const incompleteRetryMs = 10_000;
/** A count misses objects that admission has charged but that are not stored yet, so a write is checked after this time. */
const verifyMs = 1_000;
/** Kinds whose usage can shrink by an update. They come and go most, and have shared informers. */
const informedKinds: readonly Resource[] = [pods, services, persistentvolumeclaims];

/**
 * Keeps `status.used` of ResourceQuotas: counts what is there, and gives back what is gone. What is new has been charged on
 * admission, before it is here to be counted: counting because of it could take away what others have just been charged.
 */
export function startResourceQuotaController(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('resourcequota_primary', workers, reconcile);
  const toVerify = context.reconciler('resourcequota_verify', 1, (key) => reconcile(key, { mayLower: false }));
  const quotas = context.watch(resourcequotas, {
    onAdd: (quota) => queue.add(keyOf(quota)),
    onUpdate: (quota, old) => {
      const { hard = {} } = quota.spec ?? {};
      if (sameStatus(quota.spec, old.spec) && sameStatus(hard, quota.status?.hard ?? {})) return;
      queue.add(keyOf(quota));
    },
  });
  const changedIn = (namespace: string | undefined): void => {
    for (const quota of quotas.lister.list(namespace)) queue.addAfter(keyOf(quota), gatherMs);
  };
  const changed = (object: KubernetesObject): void => changedIn(object.metadata?.namespace);
  const others = new CountedKinds(context, changedIn);
  for (const resource of informedKinds) {
    context.watch(resource, {
      onUpdate: (object, old) => {
        if (releasesQuota(resource, object, old)) changed(object);
      },
      onDelete: changed,
    });
  }

  function releasesQuota(resource: Resource, object: KubernetesObject, old: KubernetesObject): boolean {
    const namespace = object.metadata?.namespace ?? '';
    if (quotas.lister.countIn(namespace) === 0) return false;
    const before = usageOf(resource, old, context.now());
    const usage = usageOf(resource, object, context.now());
    return (
      [...before].some(([name, amount]) => (usage.get(name)?.compare(amount) ?? -1) < 0) ||
      quotas.lister.list(namespace).some(({ spec }) => inScope(spec, resource, old) !== inScope(spec, resource, object))
    );
  }

  async function reconcile(key: string, { mayLower = true } = {}): Promise<void> {
    const cached = quotas.lister.get(key);
    if (cached === undefined) return;
    // The cache may lack a charge that is to be given back. The role allows list, but not get.
    const { namespace, name } = cached.metadata;
    const [quota] = (await context.client.list(resourcequotas, { namespace, fieldSelector: `metadata.name=${name}` }))
      .items;
    if (quota === undefined) return;
    others.keep(context.settings.resources());
    const { used, errors, isComplete } = await countUsage(context, quota, async (resource) => {
      if (!informedKinds.includes(resource)) await others.follow(resource);
    });
    queue.addAfter(key, isComplete ? resyncMs : incompleteRetryMs);
    if (!mayLower) keepCharges(used, quota.status?.used);
    const hard = quota.spec?.hard ?? {};
    if (!sameStatus(hard, quota.status?.hard) || !sameStatus(used, quota.status?.used)) {
      await context.client.update(resourcequotas, { ...quota, status: { hard, used } }, { subresource: 'status' });
      toVerify.addAfter(key, verifyMs);
    }
    if (errors.length > 0) throw errors[0];
  }
}
