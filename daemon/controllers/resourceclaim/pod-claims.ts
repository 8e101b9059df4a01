import { createHash } from 'node:crypto';
import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import {
  awaitsClaim,
  claimNameOf,
  consumerOf,
  isReservedFor,
  maxClaimConsumers,
  ownerProblem,
} from '../../apimachinery/resource-claims.ts';
import type { Pod, PodResourceClaim, PodResourceClaimStatus } from '../../apimachinery/types/core-v1.ts';
import type { ResourceClaim, ResourceClaimTemplate } from '../../apimachinery/types/resource-v1.ts';
import { pods, resourceclaims } from '../../apimachinery/types/resources.ts';
import type { Lister } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';

/** Marks a claim made from a template, and names its entry in the pod's `spec.resourceClaims`. */
export const podClaimAnnotation = 'resource.kubernetes.io/pod-claim-name';

/** At most 63 characters. The name follows from the pod, so that a repeated attempt cannot make a second claim. */
function generatedName({ metadata }: Pod, entry: PodResourceClaim): string {
  const suffix = createHash('sha256').update(`${metadata.uid}/${entry.name}`).digest('hex').slice(0, 10);
  return `${`${metadata.name}-${entry.name}`.slice(0, 52).replace(/[.-]+$/, '')}-${suffix}`;
}

async function createClaim(
  { client }: ControllerContext,
  pod: Pod,
  entry: PodResourceClaim,
  { spec: template }: ResourceClaimTemplate,
): Promise<void> {
  const key = { namespace: pod.metadata.namespace ?? '', name: generatedName(pod, entry) };
  const { labels, annotations } = template.metadata ?? {};
  await client.create(resourceclaims, {
    apiVersion: 'resource.k8s.io/v1',
    kind: 'ResourceClaim',
    metadata: {
      ...key,
      ...(labels === undefined ? {} : { labels: { ...labels } }),
      annotations: { ...annotations, [podClaimAnnotation]: entry.name },
      ownerReferences: [makeControllerReference(pods, pod)],
    },
    spec: structuredClone(template.spec),
  });
}

/** Asks the API whether an earlier attempt made the claim. Another attempt would need the template, and unused quota. */
async function hasClaim({ client }: ControllerContext, pod: Pod, entry: PodResourceClaim): Promise<boolean> {
  const key = { ...objectKey(pod), name: generatedName(pod, entry) };
  const claim = await unlessNotFound(client.get(resourceclaims, key));
  return claim !== undefined && ownerProblem(pod, entry, claim) === undefined;
}

/** Whether the entry's claim is yet to be made from its template, or has been deleted. */
function lacksClaim(pod: Pod, entry: PodResourceClaim, claims: Lister<ResourceClaim>): boolean {
  const name = claimNameOf(pod, entry);
  if (name === undefined) return awaitsClaim(pod, entry);
  return entry.resourceClaimName === undefined && claims.get(joinKey(pod.metadata.namespace, name)) === undefined;
}

/** Creates the claims that the pod lacks, and names them in its status. A failure is also an event of the pod. */
export async function createClaims(
  context: ControllerContext,
  pod: Pod,
  templates: Lister<ResourceClaimTemplate>,
  claims: Lister<ResourceClaim>,
): Promise<void> {
  for (const entry of pod.spec.resourceClaims ?? []) {
    if (!lacksClaim(pod, entry, claims)) continue;
    const status = { name: entry.name, resourceClaimName: generatedName(pod, entry) };
    if (await hasClaim(context, pod, entry)) {
      await recordClaim(context, pod, status);
      continue;
    }
    const warn = (problem: string): void =>
      context.event(pods, pod, 'Warning', 'FailedResourceClaimCreation', `PodResourceClaim ${entry.name}: ${problem}`);
    const templateName = entry.resourceClaimTemplateName ?? '';
    const template = templates.get(joinKey(pod.metadata.namespace, templateName));
    if (template === undefined) {
      // The template's creation queues the pod again.
      warn(`resource claim template ${JSON.stringify(templateName)} not found`);
      continue;
    }
    try {
      await createClaim(context, pod, entry, template);
    } catch (error) {
      if (isNamespaceTerminating(error)) return;
      warn(errorMessage(error));
      throw error;
    }
    await recordClaim(context, pod, status);
  }
}

async function recordClaim({ client }: ControllerContext, pod: Pod, status: PodResourceClaimStatus): Promise<void> {
  if (claimNameOf(pod, { name: status.name }) === status.resourceClaimName) return;
  const patch = { metadata: { uid: pod.metadata.uid }, status: { resourceClaimStatuses: [status] } };
  await unlessNotFound(client.patch(pods, objectKey(pod), patch, { type: 'strategic', subresource: 'status' }));
}

/** A pod that was created with `spec.nodeName` bypasses the scheduler. This lets it use claims that are already allocated. */
export async function reserveClaims(
  { client }: ControllerContext,
  pod: Pod,
  claims: Lister<ResourceClaim>,
): Promise<void> {
  if (!pod.spec.nodeName) return;
  for (const entry of pod.spec.resourceClaims ?? []) {
    const claim = claims.get(joinKey(pod.metadata.namespace, claimNameOf(pod, entry) ?? ''));
    if (claim?.status?.allocation === undefined || claim.metadata.deletionTimestamp !== undefined) continue;
    if (isReservedFor(claim, pod) || ownerProblem(pod, entry, claim) !== undefined) continue;
    const reservedFor = [...(claim.status.reservedFor ?? []), consumerOf(pod)];
    if (reservedFor.length > maxClaimConsumers) continue;
    const patch = { metadata: { resourceVersion: claim.metadata.resourceVersion }, status: { reservedFor } };
    await client.patch(resourceclaims, objectKey(claim), patch, { type: 'merge', subresource: 'status' });
  }
}
