import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { VolumeError } from '../volumes/plugin.ts';
import { diagnosisIn } from './diagnosed-error.ts';

/**
 * Places what a volume's plugin has found in the pod. A plugin names a field from the volume, as `hostPath.path`. Where the pod
 * does not have that source, as with a claim, the field is the source that it has.
 */
export function diagnoseVolume({ spec }: Pod, error: unknown): Diagnosis | undefined {
  const index = spec.volumes?.findIndex(({ name }) => error instanceof VolumeError && name === error.volume) ?? -1;
  const { name, ...sources } = spec.volumes?.[index] ?? {};
  const found = diagnosisIn(error);
  if (name === undefined || found === undefined) return undefined;
  const [source = ''] = Object.keys(sources);
  const field = found.field.split('.')[0] === source ? found.field : source;
  return { ...found, field: `spec.volumes[${index}].${field}`, finding: `volume ${name}: ${found.finding}` };
}
