// The last step of `balsactl migrate import`: compares the new cluster with the export of the old one.
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  clusterrolebindings,
  clusterroles,
  nodes,
  pods,
  rolebindings,
  roles,
} from '../../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { showLine } from '../../output/progress.ts';
import { describeObject, type Survey } from '../check/finding.ts';
import { findingsOf } from '../check/report.ts';
import { isUsersStaticPod } from '../check/survey.ts';
import { objectsOf } from '../export-file.ts';
import { successionsOf } from '../import/nodes.ts';
import type { TypedObject } from '../import/plan.ts';
import type { Target } from '../import/target.ts';
import { describeSettings } from '../node-settings.ts';
import { accessChanges, expectedPolicyOf, oldPolicyOf } from '../rbac/access.ts';
import { policyOf, type RbacObject } from '../rbac/policy.ts';
import { mapNodes } from '../volumes/node-names.ts';
import { healthLost, wasReady } from './health.ts';

export interface Difference {
  readonly text: string;
  /**
   * True if the import has already reported the cause of the difference, or if the user may have made
   * the change after an earlier run of the import.
   */
  readonly isExpected: boolean;
}

export interface Comparison {
  readonly target: Target;
  readonly survey: Survey;
  /** The objects that this run of the import has stored. Undefined if the import is repeated, and an earlier run stored them. */
  readonly stored: readonly TypedObject[] | undefined;
  /** The pairs of old and new node names, from `--node`. */
  readonly nodePairs: readonly string[] | undefined;
  /** How long to wait for pods to become ready. */
  readonly timeoutMs: number;
}

const pollMs = 2000;

type Judged = TypedObject & { readonly fault: string };

/**
 * Returns the objects for which `faultOf` reports a problem, given their present state in the new
 * cluster. Each type is listed only once.
 */
async function judge(
  target: Target,
  objects: readonly TypedObject[],
  faultOf: (old: TypedObject, now: KubernetesObject | undefined) => string | undefined,
): Promise<Judged[]> {
  const judged: Judged[] = [];
  for (const [type, ofType] of Map.groupBy(objects, (one) => one.type)) {
    // The list can fail, because a conversion webhook may not be running yet.
    const found = await target.list(type).then((all) => new Map(all.map((one) => [keyOf(one), one])), errorMessage);
    for (const old of ofType) {
      const fault = typeof found === 'string' ? `cannot be read: ${found}` : faultOf(old, found.get(keyOf(old.object)));
      if (fault !== undefined) judged.push({ ...old, fault });
    }
  }
  return judged;
}

const textOf = ({ object, fault }: Judged): string => `${describeObject(object)} ${fault}`;

async function healthDifferences(
  { target, survey, timeoutMs }: Comparison,
  successors: ReadonlyMap<string, string>,
): Promise<Difference[]> {
  const isStillHere = (node = ''): boolean => successors.get(node) === node;
  const homeless = objectsOf(survey.exported, pods).filter(({ spec }) => !successors.has(spec.nodeName ?? ''));
  const mergedNodes = successors.size - new Set(successors.values()).size;
  const missingNodesOf = ({ metadata }: KubernetesObject): number =>
    mergedNodes + homeless.filter((pod) => controllerOf(pod)?.uid === metadata?.uid).length;
  const isStatic = (object: KubernetesObject): boolean => object.kind === 'Pod' && isUsersStaticPod(object as Pod);
  const told = findingsOf(survey).flatMap(({ severity, subjects }) => (severity === 'fails' ? subjects : []));
  const isExpected = ({ object }: TypedObject): boolean =>
    (isStatic(object) && survey.exported.source.distribution !== 'k3s') ||
    told.some((line) => line.startsWith(`${describeObject(object)}:`));
  let watched: readonly TypedObject[] = survey.fates.objects.filter(({ type, object, fate }) => {
    const node = isStatic(object)
      ? (object as Pod).spec.nodeName
      : type.resource === 'nodes'
        ? keyOf(object)
        : undefined;
    return (fate.is === 'moves' || isStillHere(node)) && wasReady(type, object);
  });
  const findUnready = (): Promise<Judged[]> =>
    judge(target, watched, ({ type, object }, now) => {
      if (now !== undefined) return healthLost(type, object, now, missingNodesOf(object));
      return isStatic(object) ? 'was a static pod, and does not run' : undefined;
    });
  const left = await pollUntil(findUnready, {
    intervalMs: pollMs,
    timeoutMs,
    isDone: (unready) => unready.every(isExpected),
    onPending(unready) {
      const awaited = unready.filter((one) => !isExpected(one));
      showLine(`waiting until ${awaited.length} objects are as ready as they were`);
      watched = unready;
    },
  });
  showLine('');
  return left.map((one) => ({ text: textOf(one), isExpected: isExpected(one) }));
}

/**
 * Whether a controller may delete the object in normal operation, so that its absence is no loss. Claims, volumes and
 * Secrets hold data, so they are never counted as such, even if they have a controller.
 */
const comesAndGoes = ({ type, object }: TypedObject): boolean =>
  /^(Pod|Job|Endpoints|EndpointSlice)$/.test(type.kind) ||
  (controllerOf(object) !== undefined && !/^(PersistentVolume|Secret)/.test(type.kind));

async function missingObjects({ target, survey, stored }: Comparison): Promise<Difference[]> {
  const moved = stored ?? survey.fates.objects.filter(({ fate }) => fate.is === 'moves');
  const lasting = moved.filter((one) => !comesAndGoes(one));
  const missing = await judge(target, lasting, (_, now) => (now === undefined ? 'is missing' : undefined));
  return missing.map((one) => ({ text: textOf(one), isExpected: stored === undefined }));
}

/** Compares the RBAC rights of the two clusters. A binding that only the new cluster has is taken to be intended. */
async function accessDifferences({ target, survey: { fates } }: Comparison): Promise<Difference[]> {
  const [old, expected, found] = [oldPolicyOf(fates), expectedPolicyOf(fates), [] as RbacObject[]];
  for (const type of [clusterroles, roles, clusterrolebindings, rolebindings])
    for (const object of await target.list<KubernetesObject>(type)) found.push({ ...object, kind: type.kind });
  const counts = (one: RbacObject): boolean =>
    one.roleRef === undefined || old.has(describeObject(one)) || expected.has(describeObject(one));
  const told = new Set(accessChanges(fates, expected));
  return accessChanges(fates, policyOf(found.filter(counts)))
    .filter((text) => !told.has(text))
    .map((text) => ({ text, isExpected: false }));
}

async function nodeDifferences(
  { target, survey, stored }: Comparison,
  successors: ReadonlyMap<string, string>,
): Promise<Difference[]> {
  return (await successionsOf(target, survey, successors)).flatMap(({ old, node, missing }) => {
    if (node === undefined) return { text: `${describeObject(old)} has no successor`, isExpected: true };
    // Only a missing cordon or label counts as lost. Annotations and taints may change, because programs on the node
    // keep their state in them. A label that has a different value was already reported by the import.
    const isLost =
      missing.unschedulable ||
      Object.keys(missing.labels).some((key) => !Object.hasOwn(node.metadata.labels ?? {}, key));
    const lacking = describeSettings(missing).join(', ');
    return lacking === ''
      ? []
      : { text: `Node ${node.metadata.name} lacks: ${lacking}`, isExpected: stored === undefined || !isLost };
  });
}

/**
 * Returns the differences from the export. First waits, up to the timeout, until all objects that were
 * ready in the old cluster are ready again.
 */
export async function compareWithExport(comparison: Comparison): Promise<Difference[]> {
  const { target, survey, nodePairs } = comparison;
  const oldNames = objectsOf(survey.exported, nodes).map(keyOf);
  const ofKnownNodes = nodePairs?.filter((pair) => oldNames.includes(pair.replace(/=.*/, '')));
  const successors = mapNodes(oldNames, (await target.list<Node>(nodes)).map(keyOf), ofKnownNodes);
  return [
    ...(await healthDifferences(comparison, successors)),
    ...(await missingObjects(comparison)),
    ...(await accessDifferences(comparison)),
    ...(await nodeDifferences(comparison, successors)),
  ];
}
