// A Node records when it was away, so that a new leader knows which pods were placed without it.

import { findCondition, isNodeReady } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { objectKey } from '../../controllers/object-key.ts';
import { absenceAnnotation, absenceOf, isAgreedDown, reportsShutdown } from '../rules/node-loss.ts';

/** The first replacements may be created before the absence is recorded. */
const leadMs = 10_000;

/** A new node is not away, and neither is one whose balsad restarts. */
function isAway(node: Node): boolean {
  const ready = findCondition(node.status?.conditions, 'Ready');
  if (ready?.status === 'Unknown' || reportsShutdown(node)) return true;
  return node.spec?.unschedulable === true || isAgreedDown(node);
}

/** Returns the annotation that the node should have now. */
function currentAbsence(node: Node, now: Date): string | undefined {
  const [from, until] = absenceOf(node)?.split('/') ?? [];
  if (from === undefined) return isAway(node) ? `${formatTime(new Date(now.getTime() - leadMs))}/` : undefined;
  return isAway(node) || !isNodeReady(node) ? `${from}/` : `${from}/${until || formatTime(now)}`;
}

export function recordAbsences(context: ControllerContext): void {
  const isOutdated = (node: Node): boolean => currentAbsence(node, context.now()) !== absenceOf(node);
  const queue = context.reconciler('node_absence', 1, async (name) => {
    const node = informer.lister.get(name);
    if (node && isOutdated(node)) await writeAbsence(context, node, currentAbsence(node, context.now()));
  });
  /** The absence of a cluster's only node crowds no other, so its record waits for a second node. */
  let onlyNode: string | undefined;
  const onUpdate = (node: Node): void => {
    if (!isOutdated(node)) return;
    if (absenceOf(node) === undefined && informer.lister.list().length === 1) onlyNode = keyOf(node);
    else queue.add(keyOf(node));
  };
  const onAdd = (node: Node): void => {
    if (onlyNode !== undefined) queue.add(onlyNode);
    onlyNode = undefined;
    onUpdate(node);
  };
  const informer = context.watch(nodes, { onAdd, onUpdate });
}

export async function writeAbsence(context: ControllerContext, node: Node, absence: string | undefined): Promise<void> {
  const { resourceVersion } = node.metadata;
  const metadata = { resourceVersion, annotations: { [absenceAnnotation]: absence ?? null } };
  await context.client.patch(nodes, objectKey(node), { metadata }, { type: 'merge' });
}

export const hasReturned = (node: Node): boolean => absenceOf(node)?.endsWith('/') === false;

/** A pod that respreading creates is younger than the absence, so no replica moves twice. */
export function wasCreatedInAbsence({ metadata }: Pod, node: Node): boolean {
  const [from = '', until = ''] = absenceOf(node)?.split('/') ?? [];
  const created = metadata.creationTimestamp ?? '';
  return from <= created && created <= until;
}
