import { releaseNameAnnotation } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { gitOpsWarning } from '../objects/gitops.ts';
import type { Cause } from './explanation.ts';
import { targetOf } from './remedies.ts';

function managerNote(object: KubernetesObject): string | undefined {
  const release = object.metadata?.annotations?.[releaseNameAnnotation];
  if (release === undefined) return gitOpsWarning(object);
  return `Helm release ${release} manages it, so correct the chart's values too`;
}

/** The next Helm upgrade or GitOps sync would take back a correction that is made only to the object. */
export function withManagerNote<T extends Cause>(finding: T, object: KubernetesObject): T {
  const note = managerNote(object);
  const changesObject = targetOf(finding)?.metadata?.name === object.metadata?.name;
  if (note === undefined || !changesObject || finding.evidence?.includes(note)) return finding;

  return { ...finding, evidence: [...(finding.evidence ?? []), note] };
}
