// The rules for pod specs that earlier releases lacked. An object that is stored with a breach of one may keep it, so that it can
// still be scaled, labelled and rid of its finalizers.

import { isSidecar } from '../../../apimachinery/host-ports.ts';
import { parseQuantity } from '../../../apimachinery/quantity.ts';
import type { KubernetesObject, Resource } from '../../../apimachinery/resource.ts';
import { stopSignals } from '../../../apimachinery/stop-signals.ts';
import type { PodSpec } from '../../../apimachinery/types/core-v1.ts';
import { own } from '../../../lib/own-keys.ts';
import { type Errors, invalid, notSupported, required } from '../field-error.ts';

type Rule = (spec: PodSpec, field: string, errors: Errors) => void;

function requireImageReferences({ volumes = [] }: PodSpec, field: string, errors: Errors): void {
  for (const [index, { image }] of volumes.entries()) {
    if (image !== undefined && !image.reference) required(errors, `${field}.volumes[${index}].image.reference`);
  }
}

function forbidInitRestartOnResize({ initContainers = [] }: PodSpec, field: string, errors: Errors): void {
  for (const [index, container] of initContainers.entries()) {
    for (const [place, { restartPolicy }] of (container.resizePolicy ?? []).entries()) {
      if (restartPolicy !== 'RestartContainer' || isSidecar(container)) continue;
      const at = `${field}.initContainers[${index}].resizePolicy[${place}].restartPolicy`;
      invalid(errors, at, restartPolicy, "must not be set to 'RestartContainer' for non-sidecar initContainers");
    }
  }
}

function boundInitLimits({ initContainers = [], resources }: PodSpec, field: string, errors: Errors): void {
  if (resources?.limits === undefined) return;
  for (const [index, container] of initContainers.entries()) {
    for (const [name, limit] of Object.entries(container.resources?.limits ?? {})) {
      const most = own(resources.limits, name);
      if (most === undefined || parseQuantity(limit).compare(parseQuantity(most)) <= 0) continue;
      const at = `${field}.initContainers[${index}].resources.limits[${name}]`;
      invalid(errors, at, limit, `must be less than or equal to pod limits of ${most}`);
    }
  }
}

/** Upstream also demands `spec.os.name`. Earlier releases have stored templates without it, whose pods must still be made. */
function requireKnownStopSignals(spec: PodSpec, field: string, errors: Errors): void {
  const signals = spec.os?.name === 'windows' ? ['SIGKILL', 'SIGTERM'] : stopSignals;
  for (const list of ['containers', 'initContainers'] as const) {
    for (const [index, { lifecycle }] of (spec[list] ?? []).entries()) {
      const signal = lifecycle?.stopSignal;
      if (signal === undefined || signals.includes(signal)) continue;
      notSupported(errors, `${field}.${list}[${index}].lifecycle.stopSignal`, signal, signals.toSorted());
    }
  }
}

const podRules: readonly Rule[] = [requireKnownStopSignals, forbidInitRestartOnResize, boundInitLimits];
/** A pod has always needed its references. */
const templateRules: readonly Rule[] = [requireImageReferences, ...podRules];

const ofWorkload = 'spec.template.spec';
const podSpecFields: Readonly<Record<string, string>> = {
  '/pods': 'spec',
  '/podtemplates': 'template.spec',
  '/replicationcontrollers': ofWorkload,
  'apps/daemonsets': ofWorkload,
  'apps/deployments': ofWorkload,
  'apps/replicasets': ofWorkload,
  'apps/statefulsets': ofWorkload,
  'batch/cronjobs': `spec.jobTemplate.${ofWorkload}`,
  'batch/jobs': ofWorkload,
};

export type LaterRules = (object: KubernetesObject, old: KubernetesObject | undefined, errors: Errors) => void;

/** Undefined for a kind without a pod spec. */
export function laterPodRulesOf({ group, resource }: Resource): LaterRules | undefined {
  const field = own(podSpecFields, `${group}/${resource}`);
  if (field === undefined) return undefined;

  const rules = resource === 'pods' ? podRules : templateRules;
  const names = field.split('.');
  const breaches = (rule: Rule, object: KubernetesObject | undefined): Errors => {
    const spec = names.reduce<unknown>((at, name) => (at as Record<string, unknown> | undefined)?.[name], object);
    const errors: Errors = [];
    if (spec !== undefined) rule(spec as PodSpec, field, errors);
    return errors;
  };
  return (object, old, errors) => {
    for (const rule of rules) {
      const found = breaches(rule, object);
      if (found.length > 0 && breaches(rule, old).length === 0) for (const error of found) errors.push(error);
    }
  };
}
