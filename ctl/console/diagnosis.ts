import { subjectText } from '../../daemon/health/problem.ts';
import { inTurns } from '../../daemon/lib/in-turns.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import type { ObjectReference } from '../objects/objects.ts';
import {
  type Explanation,
  type HeldObjects,
  type ObjectName,
  type PortCheck,
  type Severity,
  unhealthyObjects,
  type Verdict,
  why,
} from '../why/index.ts';
import { failureText } from './failure.ts';
import { qualifiedKind } from './kinds.ts';
import type { Mirror } from './mirror.ts';
import { type Diagnosis, type Health, idOf, type Problems, type Servers, targetOf } from './protocol.ts';

/** Watched only because the checks read them. */
export const diagnosedKinds = ['Namespace', 'IngressClass', 'StorageClass', 'Event'];

const maxProblems = 50;
const maxAffected = 6;

const healthOf: Readonly<Record<Severity, Health>> = { fault: 'failing', waiting: 'progressing', note: 'idle' };

const healthOfVerdict: Readonly<Record<Verdict, Health>> = {
  healthy: 'healthy',
  warning: 'warning',
  progressing: 'progressing',
  broken: 'failing',
  unknown: 'idle',
};

const healthOfObject = ({ verdict, level }: Pick<Explanation, 'verdict' | 'level'>): Health =>
  level === 'will-break' ? 'warning' : healthOfVerdict[verdict];

const idOfName = ({ apiVersion, kind, namespace = '', name }: ObjectName): string =>
  idOf({ kind: qualifiedKind(kind, apiVersion.split('/').at(-2) ?? ''), namespace, name });

const diagnosisOf = ({ object, verdict, level, state, causes, checked, notChecked }: Explanation): Diagnosis => ({
  id: idOfName(object),
  health: healthOfObject({ verdict, level }),
  verdict,
  state,
  checked,
  causes: causes.map(({ severity, warns, objects, summary, evidence, next, command }) => ({
    health: warns ? 'warning' : healthOf[severity],
    culprit: idOfName(objects[0] ?? object),
    count: objects.length,
    summary,
    evidence,
    next,
    command,
  })),
  notChecked: notChecked.map(({ what, reason }) => `${what}: ${reason === 'passive' ? 'run balsactl why' : reason}`),
});

/** Passive, because merely opening a page must run nothing in a pod. */
export const diagnose = async (client: ControlClient, reference: ObjectReference): Promise<Diagnosis> =>
  diagnosisOf(await why(client, reference, { passive: true, connect: true }));

/** The checks take a missing object for a fault, so they get only resources that are complete where the pods are. */
function heldIn(mirrors: readonly Mirror[]): HeldObjects {
  const scope = mirrors.find(({ resource }) => resource.kind === 'Pod')?.namespace;
  const complete = mirrors.filter(({ state, namespace }) => state === 'live' && [undefined, scope].includes(namespace));
  return Object.fromEntries(
    complete.map(({ resource, objects }) => {
      const all = [...objects.values()];
      const isNarrowed = scope !== undefined && resource.namespaced;
      return [resource.resource, isNarrowed ? all.filter(({ metadata }) => metadata?.namespace === scope) : all];
    }),
  );
}

const trafficKinds = ['Service', 'Ingress', 'HTTPRoute', 'GRPCRoute'];

/** Nodes come first, since they explain much else, and workloads before what leads to them. */
const orderOf = ({ object: { namespace = '', kind, name } }: Explanation): string =>
  `${namespace} ${trafficKinds.indexOf(kind) + 1} ${kind} ${name}`;

function faultsOf(explanation: Explanation): string {
  const { verdict, level } = explanation;
  const faults = diagnosisOf(explanation).causes.filter(({ health }) => health === healthOfVerdict[verdict]);
  return JSON.stringify([level, faults.map(({ culprit, summary }) => [culprit, summary])]);
}

/** Objects with the very same causes are one problem. A silenced object takes along the Services and routes before it. */
function grouped(broken: readonly Explanation[], silenced: Servers['silenced'] = []): Problems['shown'] {
  const isSilenced = ({ object, level }: Explanation): boolean =>
    silenced.some((one) => one.object === subjectText(object) && one.level === (level ?? 'down'));
  return [...Map.groupBy(broken, faultsOf).values()].flatMap((group) => {
    const heard = group.filter((one) => !isSilenced(one));
    if (heard.length < group.length && heard.every(({ object }) => trafficKinds.includes(object.kind))) return [];
    return {
      ...diagnosisOf(heard[0]!),
      affects: heard.slice(1, 1 + maxAffected).map(({ object }) => idOfName(object)),
    };
  });
}

/** Finds the problems among the watched objects. `unhealthy` has every object that has a fault or suffers from one, by id. */
export function findProblems(
  mirrors: readonly Mirror[],
  acceptsConnection: PortCheck,
  silenced: Servers['silenced'],
): { problems: Problems; unhealthy: ReadonlyMap<string, Health> } {
  try {
    const broken = unhealthyObjects(heldIn(mirrors), serverTime(), acceptsConnection).sort((a, b) =>
      orderOf(a) < orderOf(b) ? -1 : 1,
    );
    const all = grouped(broken, silenced);
    const shown = new Set(inTurns(all, ({ id }) => targetOf(id).namespace).slice(0, maxProblems));
    const down = broken.filter(({ level }) => level === undefined);
    const faults = down.flatMap(({ causes }) => causes.filter(({ severity }) => severity === 'fault'));
    return {
      problems: { shown: all.filter((one) => shown.has(one)), total: all.length },
      unhealthy: new Map([
        ...broken.map((one) => [idOfName(one.object), healthOfObject(one)] as const),
        ...faults.flatMap(({ objects }) => objects.map((name) => [idOfName(name), 'failing'] as const)),
      ]),
    };
  } catch (error) {
    return {
      problems: { shown: [], total: 0, error: `The checks failed: ${failureText(error)}` },
      unhealthy: new Map(),
    };
  }
}
