/** Judges a pod's spec against what the cluster holds, and follows the Services that its settings name. */
import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import { containersOf, statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { CronJob } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { checkDependencies } from '../checks/dependencies.ts';
import { changeTemplate } from '../checks/pod-owner.ts';
import { checkReferences } from '../checks/pod-references.ts';
import { asAwaited, asWarning, type Cause, isFault, isSymptom, isTrouble, rated, type Step } from '../explanation.ts';
import { complaintsOf, shapeOf } from '../settings/log-errors.ts';
import { settingsOf } from '../settings/settings.ts';
import { type Check, findingsOf, type Suspicion, type Walk } from '../walk.ts';
import { editCommand } from '../words.ts';
import { type Doubt, findingsFor, type Inspected, type Inspection, logged } from './doubt.ts';
import { checkDroppedFields } from './dropped-fields.ts';
import { fileInspections } from './files.ts';
import { emptyWebRoot } from './hiding-mounts.ts';
import { declaredPorts } from './ports.ts';
import { programInspections } from './program.ts';
import { quotedInspections } from './quoted.ts';
import { rights } from './rbac.ts';
import { serviceLinks } from './service-links.ts';
import { variableInspections } from './variables.ts';
import { volumeAccess } from './volume-access.ts';

const inspections: readonly Inspection[] = [
  ...variableInspections,
  serviceLinks,
  ...fileInspections,
  volumeAccess,
  emptyWebRoot,
  declaredPorts,
  rights,
  ...quotedInspections,
  ...programInspections,
];

/** The containers that run or have failed. One that has not had its turn, or has done its work, cannot be what fails. */
function startedContainers(pod: Pod): Container[] {
  return containersOf(pod).filter((container) => {
    const { state, lastState } = statusesOf(pod).find(({ name }) => name === container.name) ?? {};
    const isDone =
      state?.terminated?.exitCode === 0 && !isSidecar(container) && !pod.spec.containers.includes(container);
    return !isDone && (state?.running ?? state?.terminated ?? lastState?.terminated) !== undefined;
  });
}

function inspect(pod: Pod, containers: readonly Container[], suspicion: Suspicion | undefined, walk: Walk): Cause[] {
  const stepFor = ({ next, object }: Doubt): Step =>
    object === undefined
      ? changeTemplate(pod, walk, next)
      : { next, command: object ? editCommand(object) : undefined };
  const results = containers.map((container) => {
    const settings = settingsOf(pod, container, walk.facts);
    const complaints = complaintsOf(pod, container, { ...walk, suspicion });
    const inspected: Inspected = { pod, container, settings, complaints, suspicion, walk };
    const { doubts, causes } = checkDependencies(inspected);
    const all = [...doubts, ...inspections.flatMap((inspection) => inspection(inspected))];
    // The complaints of a container are explained by the failure of what it needs.
    return { doubts: causes.some(isFault) ? all.filter(({ weight }) => weight !== 'possible') : all, causes };
  });
  const sources = new Set(
    pod.spec.containers.flatMap((one) => settingsOf(pod, one, walk.facts).flatMap(({ source }) => source ?? [])),
  );
  const doubts = results.flatMap((result) => result.doubts);
  return [
    ...findingsFor(doubts, suspicion, stepFor),
    ...[...sources].flatMap((source) => checkDroppedFields(source, walk)),
    ...results.flatMap(({ causes }) => causes),
  ];
}

/** An init container that waits is no cause of its own beside what it waits for, and may wait for as long as that is starting. */
function afterDependencies(starting: Cause, others: readonly Cause[]): Cause {
  if (others.some(isFault)) return { ...rated('InitWaits'), summary: starting.summary };
  return others.some(({ level }) => level === 'waiting') ? asAwaited(starting) : starting;
}

/** Adds to the findings of `check`. A pod that fails in a way that `check` cannot explain is looked at more closely. */
export const withPlausibility =
  (check: Check<Pod>): Check<Pod> =>
  (pod, walk) => {
    const found = findingsOf(check(pod, walk));
    if (!walk.facts.thorough || walk.client || pod.metadata.deletionTimestamp || pod.status?.phase === 'Succeeded')
      return found;
    // In a supposed cluster, only the spec counts.
    const fails = !walk.facts.isSupposed && found.some((one) => !('path' in one) && isFault(one) && isSymptom(one));
    const ofLog = found.some(({ id }) => id === 'LoggedError') ? 'will-break' : undefined;
    const suspicion = fails ? 'down' : (walk.suspicion ?? ofLog);
    const more = walk.facts.optionally(() => inspect(pod, startedContainers(pod), suspicion, walk));
    const quoted = more.filter(isTrouble).flatMap(({ evidence = [] }) => evidence.map(shapeOf));
    const waitsInInit =
      pod.status?.phase === 'Pending' && pod.status.initContainerStatuses?.some(({ state }) => state?.running);
    const weighed = found.map((one): Cause => {
      if (one.id === 'Starting' && waitsInInit) return afterDependencies(one, more);
      if (one.fromLog && quoted.includes(shapeOf(logged(one.fromLog.line.trim()) ?? '')))
        return one.fromLog.unexplained;
      // A subPath that mounts an empty directory is harmless only while the container works.
      return fails && one.id === 'MissingKey' ? { ...one, ...rated('MissingKey') } : one;
    });
    // The kubelet has said the same of a container that cannot start, and a cause says more than the error that it leads to.
    const isSaid = (one: Cause): boolean =>
      (one.id === 'MissingKey' && !isFault(one) && found.some(({ id }) => id === 'CannotStart')) ||
      (one.id === 'LoggedError' && !one.isExplained && more.some(isTrouble));
    return [...more, ...weighed.filter((one) => !isSaid(one))];
  };

/** Between its runs a CronJob has no pod to show a mistake, so the pod of its next run is judged. */
export const checkNextRun: Check<CronJob> = (cronJob, walk) => {
  const { template } = cronJob.spec?.jobTemplate?.spec ?? {};
  if (!walk.facts.thorough || template?.spec === undefined) return undefined;
  const { name = '', namespace, uid = '' } = cronJob.metadata;
  const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'CronJob', name, uid, controller: true }];
  const metadata = { ...template.metadata, name, namespace, ownerReferences };
  const pod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: template.spec, status: { phase: 'Pending' } };
  const containers = containersOf(pod);
  return walk.facts
    .optionally(() => [...checkReferences(pod, walk), ...inspect(pod, containers, undefined, walk)])
    .filter(isTrouble)
    .map(asWarning);
};
