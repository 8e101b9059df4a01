import { type Diagnosis, diagnosisMessage, partsCondition } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import type { PodCondition } from '../../../daemon/apimachinery/types/core-v1.ts';

/** The conditions by which a kubelet reports a diagnosis. */
export function diagnosed(type: string, given: Pick<Diagnosis, 'reason' | 'field'>, time?: string): PodCondition[] {
  const diagnosis = { finding: 'a finding', remedy: 'a remedy', ...given };
  const { reason } = diagnosis;
  const condition = { type, status: 'True', reason, message: diagnosisMessage(diagnosis) };
  return [{ ...condition, ...(time && { lastTransitionTime: time }) }, partsCondition([diagnosis])];
}
