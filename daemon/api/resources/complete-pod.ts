import { decodeObject } from '../../apimachinery/codec/decode.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { withPodResources } from './defaults/pod-resources.ts';
import { defaultPod } from './defaults/pod-spec.ts';
import { validationOf } from './resource-validation.ts';

/** Reads a parsed manifest as the API would: types checked, nulls dropped, quantities as text. Throws when a type is wrong. */
export function decodePod(value: unknown): { readonly object: Pod; readonly unknownFields: readonly string[] } {
  return decodeObject<Pod>(pods.definition, value);
}

/** Gives a pod that no API server has seen the API's defaults. Throws an Error that says why the API would refuse it. */
export function completePod(pod: Pod): void {
  defaultPod(pod);
  pod.spec = withPodResources(pod.spec);
  const errors = validationOf(pods).validate(pod);
  if (errors.length > 0) throw new Error(errors.map(({ field, detail }) => `${field}: ${detail}`).join(', '));
}
