import { k3sRuntimeClasses } from '../../apimachinery/balsa/k3s-runtimes.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { tryParseQuantity } from '../../apimachinery/quantity.ts';
import type { Pod, Toleration } from '../../apimachinery/types/core-v1.ts';
import type { RuntimeClass } from '../../apimachinery/types/node-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { k3sNamesAdvice } from '../k3s-advice.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';
import { refusal } from './admission.ts';

type Amounts = Readonly<Record<string, string>>;

/**
 * A pod takes over what its runtime class says it costs and where it runs. k3s's classes are implied rather than created, so that
 * charts can create their own of those names.
 */
export function runtimeClass(registry: () => Registry, hasK3sNames: boolean): AdmissionPlugin {
  const classOf = async (request: AdmissionRequest): Promise<RuntimeClass | undefined> => {
    const name = (request.object as Pod).spec?.runtimeClassName;
    if (!name) return undefined;
    const classes = registry().require('node.k8s.io', 'v1', 'runtimeclasses');
    const found = registry().objects.cached(classes, name) ?? (await registry().objects.current(classes, name));
    const isOfK3s = k3sRuntimeClasses.has(name);
    if (found !== undefined || (isOfK3s && hasK3sNames)) return found?.object as RuntimeClass | undefined;
    const advice = isOfK3s ? `. Create it with the handler ${name}, or ${k3sNamesAdvice}` : '';
    throw refusal(request, `pod rejected: RuntimeClass ${JSON.stringify(name)} not found${advice}`);
  };
  return {
    name: 'RuntimeClass',
    operations: ['CREATE'],
    resources: ['pods'],
    async admit(request) {
      if (request.subresource !== '') return;
      const { spec } = request.object as Pod;
      const found = await classOf(request);
      if (found === undefined || spec === undefined) return;
      const fixed = found.overhead?.podFixed;
      if (fixed !== undefined) {
        if (spec.overhead !== undefined && !sameAmounts(spec.overhead, fixed)) {
          throw refusal(request, `pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead`);
        }
        spec.overhead = { ...fixed };
      }
      const { nodeSelector = {}, tolerations = [] } = found.scheduling ?? {};
      for (const [key, value] of Object.entries(nodeSelector)) {
        const wanted = own(spec.nodeSelector, key);
        if (wanted === undefined || wanted === value) continue;
        throw refusal(
          request,
          `conflict: runtimeClass.scheduling.nodeSelector[${key}] = ${value}; pod.spec.nodeSelector[${key}] = ${wanted}`,
        );
      }
      if (Object.keys(nodeSelector).length > 0) spec.nodeSelector = { ...spec.nodeSelector, ...nodeSelector };
      const missing = tolerations.filter((entry) => !(spec.tolerations ?? []).some((own) => equalJson(own, entry)));
      if (missing.length > 0) spec.tolerations = [...(spec.tolerations ?? []), ...missing.map(copied)];
    },
    async validate(request) {
      if (request.subresource !== '') return;
      const { spec } = request.object as Pod;
      const overhead = spec?.overhead;
      if (overhead === undefined) return;
      const fixed = (await classOf(request))?.overhead?.podFixed;
      if (fixed === undefined) {
        throw refusal(request, 'pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead');
      }
      if (!sameAmounts(overhead, fixed)) {
        throw refusal(request, `pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead`);
      }
    },
  };
}

const copied = (toleration: Toleration): Toleration => ({ ...toleration });

function sameAmounts(a: Amounts, b: Amounts): boolean {
  const names = Object.keys(a);
  return (
    names.length === Object.keys(b).length &&
    names.every((name) => {
      const other = tryParseQuantity(b[name] ?? '');
      return other !== undefined && tryParseQuantity(a[name]!)?.compare(other) === 0;
    })
  );
}
