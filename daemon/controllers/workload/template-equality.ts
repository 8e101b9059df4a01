import { inPresentForm } from '../../apimachinery/codec/present-form.ts';
import { stableStringify } from '../../apimachinery/hash.ts';
import type { PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';

const textOf = (template: PodTemplateSpec): string =>
  stableStringify(inPresentForm('io.k8s.api.core.v1.PodTemplateSpec', template));

/** Whether the API takes two templates for the same. For those it keeps unread, in the form of whichever version wrote them. */
export function equalTemplates(a: PodTemplateSpec, b: PodTemplateSpec): boolean {
  return textOf(a) === textOf(b);
}
