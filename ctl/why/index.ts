import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { unhealthyUids } from '../../daemon/health/rules/workloads.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { withChanges } from './changes/index.ts';
import { placesOf, subjectOf } from './changes/places.ts';
import { checkServer } from './checks/components.ts';
import { standingOf } from './checks/health-rules.ts';
import { conclude, ranked } from './conclusion.ts';
import { withTriedCommands } from './dry-run.ts';
import {
  type Explanation,
  isFault,
  isRootFault,
  isSymptom,
  isTrouble,
  nameOf,
  type TracedCause,
} from './explanation.ts';
import type { Facts } from './facts.ts';
import { HeldFacts, type HeldObjects, type PortCheck } from './held-facts.ts';
import { checkObject, stateOf } from './kinds.ts';
import { LiveFacts } from './live-facts.ts';
import { withManagerNote } from './manager-note.ts';
import { withOneWriter } from './one-writer.ts';
import { objectsNamed, startObject } from './start-object.ts';
import { type Suspicion, walkFrom } from './walk.ts';
import { supposer } from './what-if.ts';

export { acceptsConnection } from './active/pod-ports.ts';
export type { Explanation, NotChecked, ObjectName, Severity, Verdict } from './explanation.ts';
export type { HeldObjects, PortCheck };

export interface WhyOptions {
  /** A pod whose connections to the object are held against the NetworkPolicies. */
  readonly from?: Pod | undefined;
  /** Only reads: makes no active check. */
  readonly passive?: boolean | undefined;
  /** With `passive`: still tries target ports, by forwarded connections that send nothing. */
  readonly connect?: boolean;
  /** Used to ask the other servers about their components. */
  readonly connection?: ConnectionFlags;
  /** Milliseconds since 1970, by this machine's clock. */
  readonly now?: number;
  /** Lists the checks whatever the verdict is. */
  readonly verbose?: boolean | undefined;
}

/** A failed request may be the fault of any pod on its way. A pod that fails is first of all suspect itself. */
function suspicionOf(start: KubernetesObject, causes: readonly TracedCause[]): Suspicion | undefined {
  const symptoms = causes.filter((cause) => isSymptom(cause) && isTrouble(cause));
  if (start.kind === 'Namespace' || symptoms.length === 0 || causes.some(isRootFault)) return undefined;
  const faults = symptoms.filter(isFault);
  return faults.length > 0 && faults.every(({ id }) => id === 'RequestFailed' || id === 'ConnectionFailed')
    ? 'down'
    : 'will-break';
}

/** A Deployment, its Service and its Ingress often share a name. The user means the one that fails. */
async function worstOf(client: ControlClient, all: ObjectReference[], options: WhyOptions): Promise<Explanation> {
  const worstFirst = ['broken', 'unknown', 'progressing', 'warning', 'healthy'];
  const answers = await Promise.all(all.map((reference) => why(client, reference, options)));
  return answers.sort((a, b) => worstFirst.indexOf(a.verdict) - worstFirst.indexOf(b.verdict))[0]!;
}

/** Explains an object, with the caller's rights. An empty `resource` is looked up. Rejects only if the object cannot be read. */
export async function why(
  client: ControlClient,
  reference: ObjectReference,
  options: WhyOptions = {},
): Promise<Explanation> {
  const passiveReach = options.connect ? 'connect' : 'read';
  const reach = options.passive ? passiveReach : 'all';
  const facts = new LiveFacts(client, options.now ?? Date.now(), reach, options.connection);
  if (reference.resource === '') return worstOf(client, await objectsNamed(reference, facts), options);
  const { start, isServer } = await startObject(client, reference, facts);
  const walk = (from: KubernetesObject, known: Facts, suspicion?: Suspicion) =>
    facts.settle(() => {
      const visited = new Set<KubernetesObject>();
      const onVisit = (object: KubernetesObject): void => void visited.add(object);
      const causes = ranked(
        walkFrom(from, isServer ? checkServer : checkObject, known, { client: options.from, suspicion, onVisit }),
      );
      return { causes, visited: [...visited], state: isServer ? 'a server that runs no pods' : stateOf(from, known) };
    });
  const first = await walk(start, facts);
  const suspicion = suspicionOf(start, first.result.causes);
  const { result, asked, checked, notChecked, incomplete } = suspicion ? await walk(start, facts, suspicion) : first;
  const { visited, state } = result;

  const suppose = supposer(
    start,
    facts,
    async (from, supposed) => (await walk(from, supposed, suspicion)).result.causes,
  );
  const { result: places } = await facts.settle(() => placesOf(visited, asked, result.causes, facts));
  const pods = visited.filter(({ kind }) => kind === 'Pod') as Pod[];
  const inquiry = { client, start, places, pods, suppose, now: facts.now };
  const noted = result.causes.map((cause) => visited.reduce(withManagerNote, cause));
  const past = await withChanges(noted, { ...inquiry, subjectOf: (cause) => subjectOf(cause, visited, facts) });
  const { result: safe } = await facts.settle(() => past.causes.map((cause) => withOneWriter(cause, facts)));
  const { result: standing } = await facts.settle(() => standingOf(start, past.causes, facts));
  return conclude(
    {
      object: nameOf(start),
      state,
      causes: await withTriedCommands(safe, client, suppose),
      checked: [...checked, ...past.checked],
      notChecked: [...notChecked, ...past.notChecked],
    },
    standing,
    incomplete,
    options.verbose,
  );
}

/**
 * The objects in memory that `status` calls unhealthy or that have a fault, in linear time and without a request. An object whose controller is held is
 * reported through that controller: a Deployment stands for its ReplicaSets and pods. The checks are those of `why`, without
 * logs, NetworkPolicies and the reasons of each node. Target ports are judged by `acceptsConnection`, if given, and doubts reported too.
 *
 * Useful resources: pods, replicasets, deployments, statefulsets, daemonsets, jobs, cronjobs, services, ingresses,
 * ingressclasses, persistentvolumeclaims, storageclasses, nodes, namespaces and events.
 */
export function unhealthyObjects(
  held: HeldObjects,
  now: number = Date.now(),
  acceptsConnection?: PortCheck,
): Explanation[] {
  const facts = new HeldFacts(held, now, acceptsConnection);
  const { all } = facts;
  const uids = new Set(all.map(({ metadata }) => metadata?.uid));
  const unhealthy = unhealthyUids(held['pods'] ? all : [], now);
  return all.flatMap((object) => {
    if (object.metadata?.ownerReferences?.some(({ controller, uid }) => controller && uids.has(uid))) return [];
    const causes = ranked(walkFrom(object, checkObject, facts));
    const hasDoubtfulPort =
      acceptsConnection && causes.some(({ id, level }) => id === 'TargetPort' && level === 'will-break');
    const isUnhealthy = unhealthy.has(object.metadata?.uid) && causes.some(({ level }) => level !== 'note');
    if (!isUnhealthy && !causes.some(isFault) && !hasDoubtfulPort) return [];
    return conclude(
      { object: nameOf(object), state: stateOf(object, facts), causes, checked: [], notChecked: [] },
      standingOf(object, causes, facts),
      false,
    );
  });
}
