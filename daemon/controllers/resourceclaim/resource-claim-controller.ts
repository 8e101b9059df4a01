import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { claimKeysOf } from '../../apimachinery/resource-claims.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { ResourceClaim } from '../../apimachinery/types/resource-v1.ts';
import { pods, resourceclaims, resourceclaimtemplates } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey } from '../object-key.ts';
import { isDone, releaseClaim } from './claim-release.ts';
import { createClaims, reserveClaims } from './pod-claims.ts';

const byClaim = 'resourceClaim';
const byTemplate = 'resourceClaimTemplate';

const templateKeysOf = ({ metadata, spec }: Pod): string[] =>
  (spec.resourceClaims ?? []).flatMap(({ resourceClaimTemplateName: name }) =>
    name === undefined ? [] : joinKey(metadata.namespace, name),
  );

/** Makes pods' ResourceClaims from their templates, and releases the devices of claims that no pod uses. */
export function startResourceClaimController(context: ControllerContext, workers: number): void {
  const podQueue = context.reconciler('resource_claim_pods', workers, async (key) => {
    const pod = podInformer.lister.get(key);
    if (pod === undefined || pod.metadata.deletionTimestamp !== undefined || isDone(pod)) return;
    await createClaims(context, pod, templates.lister, claims.lister);
    await reserveClaims(context, pod, claims.lister);
  });
  const claimQueue = context.reconciler('resource_claim', workers, async (key) => {
    const claim = claims.lister.get(key);
    if (claim !== undefined) await unlessNotFound(releaseClaim(context.client, claim, podInformer.lister));
  });

  const queueClaimsOf = (pod: Pod): void => {
    for (const key of claimKeysOf(pod)) claimQueue.add(key);
  };
  const podChanged = (pod: Pod, old?: Pod): void => {
    if (old?.spec.resourceClaims !== undefined && old.metadata.uid !== pod.metadata.uid) queueClaimsOf(old);
    if (pod.spec.resourceClaims === undefined) return;
    if (isDone(pod)) queueClaimsOf(pod);
    else podQueue.add(keyOf(pod));
  };
  const podInformer = context.watch<Pod>(pods, { onAdd: podChanged, onUpdate: podChanged, onDelete: queueClaimsOf });
  podInformer.addIndex(byClaim, claimKeysOf);
  podInformer.addIndex(byTemplate, templateKeysOf);

  const queuePods = (index: string, key: string): void => {
    for (const pod of podInformer.lister.byIndex(index, key)) podQueue.add(keyOf(pod));
  };
  const claimChanged = (claim: ResourceClaim): void => {
    claimQueue.add(keyOf(claim));
    queuePods(byClaim, keyOf(claim));
  };
  const claims = context.watch(resourceclaims, { onAdd: claimChanged, onUpdate: claimChanged, onDelete: claimChanged });
  const templates = context.watch(resourceclaimtemplates, {
    onAdd: (template) => queuePods(byTemplate, keyOf(template)),
  });
}
