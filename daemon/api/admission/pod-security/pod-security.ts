import { equalJson } from '../../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type { Namespace, Pod, PodSpec, PodTemplateSpec } from '../../../apimachinery/types/core-v1.ts';
import type { ObjectMeta } from '../../../apimachinery/types/meta-v1.ts';
import type { Registry } from '../../registry/registry.ts';
import { forbidden, invalid } from '../../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../admission.ts';
import { type Violation, violations } from './checks.ts';
import type { PodSecurityConfig } from './configuration.ts';
import { describeLevel, isStricter, type LevelVersion, type Policy, policyOf } from './policy.ts';

interface Template {
  readonly metadata?: ObjectMeta;
  readonly spec?: PodSpec;
}

type WithTemplate = { spec?: { template?: PodTemplateSpec } };
const ofSpec = (object: KubernetesObject): Template | undefined => (object as WithTemplate).spec?.template;

/** Returns the pod template of each workload kind. */
const templates: Readonly<Record<string, (object: KubernetesObject) => Template | undefined>> = {
  replicationcontrollers: ofSpec,
  podtemplates: (object) => (object as { template?: PodTemplateSpec }).template,
  'replicasets.apps': ofSpec,
  'deployments.apps': ofSpec,
  'statefulsets.apps': ofSpec,
  'daemonsets.apps': ofSpec,
  'jobs.batch': ofSpec,
  'cronjobs.batch': (object) => (object as { spec?: { jobTemplate?: WithTemplate } }).spec?.jobTemplate?.spec?.template,
};

/** Pod subresources whose writes change the pod's specification. */
const evaluatedSubresources: ReadonlySet<string> = new Set(['', 'ephemeralcontainers', 'resize']);
const maxPodsToCheck = 3000;

/**
 * The Pod Security Standards as the labels of a namespace ask for them: pods are refused or warned about, what would make such
 * pods is warned about, and the labels themselves are checked.
 */
export function podSecurity(registry: () => Registry, config: PodSecurityConfig): AdmissionPlugin {
  const namespacePolicy = async (name: string): Promise<Policy> => {
    const row = registry().require('', 'v1', 'namespaces');
    // This server's cache may not have a new namespace yet, which must not count as one without labels.
    const found = registry().objects.cached(row, name) ?? (await registry().objects.current(row, name));
    return policyOf(found?.object.metadata?.labels, config.defaults);
  };
  return {
    name: 'PodSecurity',
    operations: ['CREATE', 'UPDATE'],
    resources: ['pods', 'namespaces', ...Object.keys(templates)],
    async validate(request) {
      const { row, object, subresource, namespace } = request;
      const { group, resource } = row.handle;
      if (group === '' && resource === 'namespaces') {
        if (subresource === '') checkNamespace(request, registry(), config);
        return;
      }
      if (resource === 'pods') {
        if (!evaluatedSubresources.has(subresource) || isExempt(request, (object as Pod).spec, config)) return;
        const policy = await namespacePolicy(namespace);
        // Where all is allowed, the record of any write says so.
        const isOpen = [policy.enforce, policy.audit, policy.warn].every(({ level }) => level === 'privileged');
        if (isOpen || isSignificant(request)) checkPod(request, policy);
        return;
      }
      if (subresource !== '') return;
      const template = templates[group === '' ? resource : `${resource}.${group}`]!(object!);
      if (template?.spec === undefined || isExempt(request, template.spec, config)) return;
      const { audit, warn } = await namespacePolicy(namespace);
      auditOf(request, audit, template.metadata, template.spec);
      warnOf(request, warn, template.metadata, template.spec);
    },
  };
}

const listed = (found: readonly Violation[]): string =>
  found.map(({ reason, detail }) => (detail === '' ? reason : `${reason} (${detail})`)).join(', ');

const annotation = 'pod-security.kubernetes.io/';

/** Notes an exemption in the audit log. */
function isExempt(
  { namespace, identity, notes }: AdmissionRequest,
  spec: PodSpec,
  { exemptions }: PodSecurityConfig,
): boolean {
  const reason =
    (exemptions.namespaces?.includes(namespace) && 'namespace') ||
    (exemptions.usernames?.includes(identity.name) && 'user') ||
    (spec.runtimeClassName && exemptions.runtimeClasses?.includes(spec.runtimeClassName) && 'runtimeClass');
  if (reason) notes?.annotate(`${annotation}exempt`, reason);
  return Boolean(reason);
}

/** Notes violations of the `audit` level in the audit log. */
function auditOf({ notes }: AdmissionRequest, level: LevelVersion, metadata: ObjectMeta | undefined, spec: PodSpec) {
  if (notes === undefined) return;
  const found = violations(level, metadata, spec);
  if (found.length > 0) notes.annotate(`${annotation}audit-violations`, wouldViolate(level, found));
}

function checkPod(request: AdmissionRequest, { enforce, audit, warn }: Policy): void {
  const pod = request.object as Pod;
  request.notes?.annotate(`${annotation}enforce-policy`, describeLevel(enforce));
  auditOf(request, audit, pod.metadata, pod.spec);
  const found = violations(enforce, pod.metadata, pod.spec);
  if (found.length > 0) {
    const name = request.name || (pod.metadata.name ?? '');
    throw forbidden(
      request.row.handle,
      name,
      `violates PodSecurity ${JSON.stringify(describeLevel(enforce))}: ${listed(found)}`,
    );
  }
  warnOf(request, warn, pod.metadata, pod.spec);
}

const wouldViolate = (level: LevelVersion, found: readonly Violation[]): string =>
  `would violate PodSecurity ${JSON.stringify(describeLevel(level))}: ${listed(found)}`;

function warnOf(
  { warn }: AdmissionRequest,
  level: LevelVersion,
  metadata: ObjectMeta | undefined,
  spec: PodSpec,
): void {
  const found = violations(level, metadata, spec);
  if (found.length > 0) warn(wouldViolate(level, found));
}

/** Whether a write needs a check. An update of a pod does only if it changes images, containers or profiles. */
function isSignificant({ operation, object, old }: AdmissionRequest): boolean {
  if (operation !== 'UPDATE' || old === undefined) return true;
  const relevant = ({ metadata, spec }: Pod) => ({
    annotations: Object.entries(metadata.annotations ?? {})
      .filter(([key]) => /(apparmor|seccomp)\.security\./.test(key))
      .sort(),
    containers: [...(spec.initContainers ?? []), ...(spec.containers ?? []), ...(spec.ephemeralContainers ?? [])].map(
      ({ name, image }) => ({ name, image }),
    ),
  });
  return !equalJson(relevant(object as Pod), relevant(old as Pod));
}

function checkNamespace(
  { row, name, object, old, operation, warn }: AdmissionRequest,
  registry: Registry,
  { defaults, exemptions }: PodSecurityConfig,
): void {
  const namespace = object as Namespace;
  const policy = policyOf(namespace.metadata?.labels, defaults);
  const before = operation === 'UPDATE' ? policyOf((old as Namespace).metadata?.labels, defaults) : undefined;
  if (policy.errors.length > 0 && !equalJson(policy.errors, before?.errors ?? [])) {
    throw invalid(row.handle, name || (namespace.metadata?.name ?? ''), policy.errors);
  }
  if (exemptions.namespaces?.includes(name)) {
    if (policy.enforce.level !== 'privileged' && !equalJson(policy.enforce, (before ?? defaults).enforce))
      warn(`namespace ${JSON.stringify(name)} is exempt from Pod Security, and its labels will be ignored`);
    return;
  }
  if (before === undefined || equalJson(policy.enforce, before.enforce) || policy.enforce.level === 'privileged')
    return;
  const sameVersion = policy.enforce.minor === before.enforce.minor;
  if (sameVersion && !isStricter(policy.enforce.level, before.enforce.level)) return;
  for (const text of warningsAboutPods(name, policy.enforce, registry, exemptions.runtimeClasses)) warn(text);
}

/** Returns warnings about a namespace's existing pods that violate the level: one line for each set of broken rules. */
function warningsAboutPods(
  namespace: string,
  level: LevelVersion,
  registry: Registry,
  exemptClasses: readonly string[] = [],
): string[] {
  const pods = registry.hub.cacheOf(registry.require('', 'v1', 'pods')).list(namespace);
  const byRules = new Map<string, string[]>();
  for (const { object } of pods.slice(0, maxPodsToCheck)) {
    const pod = object as Pod;
    if (pod.spec.runtimeClassName && exemptClasses.includes(pod.spec.runtimeClassName)) continue;
    const found = violations(level, pod.metadata, pod.spec);
    if (found.length === 0) continue;
    const rules = found.map(({ reason }) => reason).join(', ');
    byRules.getOrInsert(rules, []).push(pod.metadata.name ?? '');
  }
  if (byRules.size === 0) return [];
  const lines = [...byRules].map(([rules, [first, ...others]]) => {
    const more = others.length === 0 ? '' : ` (and ${others.length} other ${others.length === 1 ? 'pod' : 'pods'})`;
    return `${first}${more}: ${rules}`;
  });
  return [
    ...(pods.length > maxPodsToCheck
      ? [
          `new PodSecurity enforce level only checked against the first ${maxPodsToCheck} of ${pods.length} existing pods`,
        ]
      : []),
    `existing pods in namespace ${JSON.stringify(namespace)} violate the new PodSecurity enforce level ${JSON.stringify(describeLevel(level))}`,
    ...lines.sort(),
  ];
}
