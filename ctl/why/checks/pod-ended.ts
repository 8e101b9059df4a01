import { diagnosisOf } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { findCondition } from '../../../daemon/apimachinery/conditions.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { rated, type Step } from '../explanation.ts';
import type { Check, Walk } from '../walk.ts';
import { diagnosisText, fieldText, remedyStep } from './diagnosis.ts';
import { changeTemplate } from './pod-owner.ts';

type FieldAtFault = readonly [field: string, remedy: string];

const misplaced: FieldAtFault = [
  'spec.nodeName',
  "if the pod's spec sets nodeName, remove it, so that the scheduler finds a node that fits",
];

/** By the pod's `status.reason`, where that alone tells the field. */
const fields: Readonly<Record<string, FieldAtFault>> = {
  DeadlineExceeded: ['spec.activeDeadlineSeconds', 'raise activeDeadlineSeconds'],
  SysctlForbidden: ['spec.securityContext.sysctls', 'remove the sysctl, or allow it on the node'],
  OutOf: misplaced,
  NodeAffinity: misplaced,
  NodePorts: misplaced,
  TaintToleration: misplaced,
};

function evictionStep(pod: Pod, walk: Walk): Step {
  // A pod that the node has refused has no conditions, and one that has passed a limit of its own is no DisruptionTarget.
  const { conditions = [] } = pod.status ?? {};
  if (conditions.length > 0 && findCondition(conditions, 'DisruptionTarget') === undefined)
    return changeTemplate(pod, walk, 'if the message names a limit, raise that limit, or write less');
  const next = "raise the pod's requests to what it uses, and see what the node is short of";
  return { next, command: `balsactl why node/${pod.spec.nodeName}` };
}

/** The kubelet or a controller has ended the pod as a whole. */
export const endedByCluster: Check<Pod> = (pod, walk) => {
  const { reason, message = '' } = pod.status ?? {};
  if (!reason) return undefined;
  const isEvicted = reason === 'Evicted';
  const found = { ...rated(isEvicted ? 'Evicted' : 'PodFailed'), evidence: [message] };
  const summary = isEvicted ? `node ${pod.spec.nodeName} evicted it` : `it failed: ${reason}`;
  const diagnosis = diagnosisOf(pod, 'EndedByNode');
  if (diagnosis)
    return { ...found, summary: `${summary} ${diagnosisText(diagnosis, pod)}`, ...remedyStep(diagnosis, pod, walk) };
  if (isEvicted) return { ...found, summary, ...evictionStep(pod, walk) };
  const [field, remedy = 'run it in a Deployment or a Job, which replace such pods'] =
    own(fields, reason.replace(/^OutOf.*/, 'OutOf')) ?? [];
  return {
    ...found,
    summary: field ? `${summary} (${fieldText(field, pod)})` : summary,
    next: `${remedy}; a failed pod must be created again`,
  };
};
