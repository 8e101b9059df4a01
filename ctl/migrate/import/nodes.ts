// Gives the new nodes the settings that users gave their predecessors.

import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { retrying } from '../../client/outage.ts';
import type { Survey } from '../check/finding.ts';
import { objectsOf } from '../export-file.ts';
import { describeSettings, type NodeSettings, nodeSettingsOf, settingsMissingOn, taintsFor } from '../node-settings.ts';
import type { Notes } from './notes.ts';
import type { Target } from './target.ts';

/** From the old nodes' names to the new ones'. */
type Successors = ReadonlyMap<string, string>;

interface Succession {
  readonly old: Node;
  readonly node: Node | undefined;
  /** The old node's settings that its successor lacks. */
  readonly missing: NodeSettings;
}

export async function successionsOf(target: Target, survey: Survey, successors: Successors): Promise<Succession[]> {
  const present = new Map((await target.list<Node>(nodes)).map((node) => [node.metadata.name, node]));
  const selectors = JSON.stringify(
    survey.workloads.map(({ spec }) => [spec.nodeSelector, spec.affinity, spec.topologySpreadConstraints]),
  );
  return objectsOf(survey.exported, nodes).map((old) => {
    const node = present.get(successors.get(old.metadata.name ?? ''));
    const settings = nodeSettingsOf(old, (label) => selectors.includes(JSON.stringify(label)));
    return { old, node, missing: node === undefined ? settings : settingsMissingOn(node, settings) };
  });
}

async function patchNodes(target: Target, survey: Survey, successors: Successors, notes: Notes): Promise<void> {
  for (const { old, node, missing } of await successionsOf(target, survey, successors)) {
    if (node === undefined) {
      const text = 'The new cluster has no nodes of these names. Give their successors these settings with kubectl';
      notes.add(text, `${old.metadata.name}: ${describeSettings(missing).join(', ') || 'none'}`);
      continue;
    }
    const [before, now] = [old.spec?.podCIDR, node.spec?.podCIDR];
    if (before && now && before !== now)
      notes.add(
        'These nodes have another pod range. Change routes and firewall rules that name it',
        `${node.metadata.name}: ${now} instead of ${before}`,
      );
    // A label that the new machine was given, such as its zone, is true of that machine.
    const isOwn = ([key]: [string, string]): boolean => Object.hasOwn(node.metadata.labels ?? {}, key);
    for (const [key, value] of Object.entries(missing.labels).filter(isOwn))
      notes.add(
        'The new nodes keep their own values of these labels. Change them in node-label',
        `${node.metadata.name}: ${key}, which was ${value}`,
      );
    const labels = Object.fromEntries(Object.entries(missing.labels).filter((label) => !isOwn(label)));
    await target.patch(nodes, node, {
      metadata: { resourceVersion: node.metadata.resourceVersion, labels, annotations: missing.annotations },
      spec: { taints: taintsFor(node, old), ...(missing.unschedulable && { unschedulable: true }) },
    });
  }
}

/** A kubelet's write may come between the list and a patch. */
export const copyNodeSettings = (target: Target, survey: Survey, successors: Successors, notes: Notes): Promise<void> =>
  retrying(() => patchNodes(target, survey, successors, notes), grpcStatus.aborted);
