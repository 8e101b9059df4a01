/** A Helm release: its state, and each object of its manifest. */

import type { HelmChart } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import { equalJson } from '../../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Job } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import { graceMs } from '../../../daemon/health/rules/progress.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { fieldChanges } from '../../history/field-changes.ts';
import { valueAt } from '../../undo/cluster-fields.ts';
import { asWarning, type Cause, isFault, isMild, isRemark, rated, type TracedCause } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { type Release, releaseNamed, releaseOf } from '../helm-releases.ts';
import { findingsFor } from '../implausible/doubt.ts';
import { type Check, findingsOf, type Walk } from '../walk.ts';
import { age, commandFor, shortName, since } from '../words.ts';

function liveObject({ apiVersion = '', kind = '', metadata }: KubernetesObject, release: Release, facts: Facts) {
  const resource = facts.resourceOf(apiVersion, kind);
  if (!resource) return resource;
  const namespace = resource.namespaced ? metadata?.namespace || release.metadata.namespace : undefined;
  return facts.get(resource, namespace, metadata?.name ?? '');
}

/** A Job or a pod may be cleaned up once it has ended. */
const absentFrom = (release: Release, facts: Facts): KubernetesObject[] =>
  release.manifests.filter(
    (one) => !['Job', 'Pod'].includes(one.kind ?? '') && liveObject(one, release, facts) === null,
  );

const absence = ({ kind = '', metadata }: KubernetesObject, release: Release) =>
  ({
    id: 'MissingObject',
    missing: { kind, name: metadata?.name ?? '' },
    summary: `${kind} ${metadata?.name} of Helm release ${release.metadata.name} does not exist`,
    next: 'helm upgrade with the same chart and values creates it again',
  }) as const;

function hasNothingToWaitFor(release: Release, facts: Facts): boolean {
  const all = facts.list(pods, { namespace: release.metadata.namespace, quiet: true });
  const hooks = release.hooks.flatMap((hook) => liveObject(hook, release, facts) ?? []);
  const runs = hooks.some(
    (hook) =>
      (hook.kind === 'Job' && (hook as Job).status?.active) || (hook.kind === 'Pod' && isPodActive(hook as Pod)),
  );
  const times = all?.flatMap(
    ({ status }) => status?.conditions?.map(({ lastTransitionTime }) => lastTransitionTime) ?? [],
  );
  return !runs && times !== undefined && [release.time, ...times].every((time) => since(time, facts) > graceMs.helm);
}

/** By kind: fields that an upgrade cannot change. */
const immutable: Readonly<Record<string, readonly string[]>> = {
  Deployment: ['spec.selector'],
  DaemonSet: ['spec.selector'],
  StatefulSet: ['spec.selector', 'spec.serviceName', 'spec.podManagementPolicy'],
  PersistentVolumeClaim: ['spec.storageClassName', 'spec.accessModes'],
  RoleBinding: ['roleRef.name'],
  ClusterRoleBinding: ['roleRef.name'],
};

/** The objects of a failed revision that differ from the stored ones where nothing may change. */
const immutableChanges = (release: Release, facts: Facts): Cause[] =>
  release.manifests.flatMap((manifest) => {
    const live = own(immutable, manifest.kind ?? '') && liveObject(manifest, release, facts);
    return (live ? own(immutable, manifest.kind ?? '')! : []).flatMap((path): Cause | [] => {
      const [present, wanted] = [live, manifest].map((object) => valueAt(object, ...path.split('.')));
      if (!wanted || equalJson(present, wanted)) return [];
      const ownsClaims = valueAt(live, 'spec', 'persistentVolumeClaimRetentionPolicy', 'whenDeleted') === 'Delete';
      const wayOut =
        manifest.kind === 'PersistentVolumeClaim'
          ? 'move the data to a new claim'
          : `delete that object before the next upgrade, which interrupts it${ownsClaims ? ' and deletes its claims with their data' : ''}`;
      return {
        ...rated('Implausible'),
        summary: `its revision ${release.revision} changes ${path} of ${shortName(manifest)}, which is immutable`,
        evidence: fieldChanges(present, wanted, path).map(
          (one) =>
            `${one.path}: ${JSON.stringify(one.before) ?? '(not set)'} -> ${JSON.stringify(one.after) ?? '(not set)'}`,
        ),
        next: `give the chart the values that keep the field, or ${wayOut}`,
      };
    });
  });

function state(release: Release, found: readonly Cause[], facts: Facts): Cause | [] {
  const { status, revision, description, time } = release;
  if (status === 'deployed') return [];
  const isPending = /^pending-|^uninstalling$/.test(status);
  const isIdle = isPending && found.every(isMild) && hasNothingToWaitFor(release, facts);
  return {
    ...rated(isPending && !isIdle ? 'ReleaseFailed/pending' : 'ReleaseFailed', since(time, facts)),
    summary: `its revision ${revision} ${isPending ? `has been ${status} for ${age(time, facts)}${isIdle ? ', with nothing to wait for: helm was interrupted' : ''}` : `has the status ${status}`}`,
    evidence: [description],
    next: isPending
      ? 'if no helm runs any more, further upgrades are refused until you run helm rollback to a revision that worked, or, if there is none, helm uninstall, which deletes the claims of the release'
      : 'once the cause is fixed, run helm upgrade again, or helm rollback to a revision that worked',
    command: commandFor(release, 'helm history', release.metadata.name),
  };
}

/** Charts bring headless Services for pods that may run elsewhere, so that a monitor finds them. */
const isForMonitor = (object: KubernetesObject, { id, path }: TracedCause): boolean =>
  id === 'SelectorMatchesNothing' && path.length === 1 && (object as Service).spec.clusterIP === 'None';

/** helm creates the objects of a release only after the hooks that come before them have ended. */
function withHookOrder(cause: TracedCause, release: Release, facts: Facts): TracedCause {
  const isOfHook = release.hooks.some(
    ({ kind, metadata }) => kind === cause.path[0]?.kind && metadata?.name === cause.path[0]?.name,
  );
  const { missing } = cause;
  const late =
    isOfHook &&
    cause.id.startsWith('Missing') &&
    missing &&
    absentFrom(release, facts).find(({ kind, metadata }) => kind === missing.kind && metadata?.name === missing.name);
  if (!late) return cause;
  return {
    ...cause,
    summary: `${cause.summary}: the chart has it, but helm creates it only after this hook has ended`,
    next: `in the chart, make the hook a post-install hook, or make that ${late.kind} a hook of a lower helm.sh/hook-weight`,
    command: undefined,
  };
}

const objects: Check<Release> = (release, { facts, follow }) => {
  const isDeployed = release.status === 'deployed';
  // The hooks of a revision that is deployed have done their work.
  const live = [...release.manifests, ...(isDeployed ? [] : release.hooks)].flatMap(
    (one) => liveObject(one, release, facts) ?? [],
  );
  return [
    ...(isDeployed ? absentFrom(release, facts) : []).map(
      (one): Cause => ({ ...absence(one, release), ...rated('MissingObject') }),
    ),
    ...live
      .flatMap((object) =>
        follow(object).map((cause) =>
          isForMonitor(object, cause) ? asWarning(cause) : withHookOrder(cause, release, facts),
        ),
      )
      .filter((cause) => cause.level !== 'note' || isRemark(cause)),
  ];
};

export const checkRelease: Check<Release> = (release, walk) => {
  const found = findingsOf(objects(release, walk));
  const refused = release.status === 'failed' ? immutableChanges(release, walk.facts) : [];
  return [refused, found, state(release, found, walk.facts)].flat();
};

export const releaseState = ({ revision, status }: Release): string => `revision ${revision}, ${status}`;

export const followChartRelease: Check<HelmChart> = ({ metadata, spec }, { facts, follow }) => {
  if (!facts.thorough) return undefined;
  const release = releaseNamed(spec?.targetNamespace || metadata.namespace, metadata.name, facts, { optional: true });
  // The HelmChart's own conditions tell the state of its release.
  return release ? follow(release).filter(({ id }) => id !== 'ReleaseFailed') : undefined;
};

/** An object that fails may lack one of its release that no field names, such as a RoleBinding or a NetworkPolicy. */
export function checkRestOfRelease(object: KubernetesObject, found: readonly Cause[], walk: Walk): Cause[] {
  const release = walk.suspicion || found.some(isFault) ? releaseOf(object, walk.facts) : undefined;
  if (release?.status !== 'deployed') return [];
  const doubts = absentFrom(release, walk.facts).map((one) => ({ ...absence(one, release), weight: 'odd' }) as const);
  return findingsFor(doubts, walk.suspicion, ({ next }) => ({ next }));
}
