/**
 * Keeps a next step from starting a second pod on a database's claim. ReadWriteOnce admits any number of pods on one
 * node, a rolling update starts the new pod first, and PostgreSQL's lock file does not keep out another container.
 */
import { podsUsing } from '../../daemon/apimachinery/claim-users.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod, PodSpec } from '../../daemon/apimachinery/types/core-v1.ts';
import { deployments, persistentvolumeclaims, pods } from '../../daemon/apimachinery/types/resources.ts';
import { topOwner } from './checks/pod-owner.ts';
import type { Cause, Remedy } from './explanation.ts';
import type { Facts } from './facts.ts';
import { inTurn, patchCommand } from './remedies.ts';
import { commandFor, shortName } from './words.ts';

const quiet = true;
const changeOfDeployment =
  /^(?:kubectl|balsactl) (patch|edit|scale|undo|rollout resume) deployment\/([\w.-]+) (?:.* )?-n ([\w-]+)$/;

interface Writer {
  readonly pod: Pod;
  readonly claim: string;
}

function writtenClaims({ volumes = [], containers = [] }: Partial<PodSpec> = {}): string[] {
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts).filter(({ readOnly }) => !readOnly);
  return volumes
    .filter(({ name }) => mounts.some((mount) => mount.name === name))
    .flatMap(({ persistentVolumeClaim: source }) => (source && !source.readOnly ? source.claimName : []));
}

/** Returns the running pods that write to a ReadWriteOnce claim of the Deployment. */
function writersOf({ metadata: { namespace }, spec }: Deployment, facts: Facts): Writer[] {
  return writtenClaims(spec.template.spec).flatMap((claim) => {
    // A claim that the caller may not read is taken for the usual kind.
    const accessModes = facts.get(persistentvolumeclaims, namespace, claim, { quiet })?.spec.accessModes;
    if (accessModes?.includes('ReadWriteOnce') === false) return [];

    return podsUsing(facts.list(pods, { namespace, quiet }) ?? [], claim)
      .filter((pod) => pod.status?.phase === 'Running' && writtenClaims(pod.spec).includes(claim))
      .map((pod) => ({ pod, claim }));
  });
}

/** Returns the workload of a cause whose step, in words, restarts a pod or lets a waiting one start. */
function workloadStartedBy({ objects: [subject], next = '' }: Cause, facts: Facts): KubernetesObject | undefined {
  const pod = subject?.kind === 'Pod' && facts.get(pods, subject.namespace, subject.name, { quiet });
  if (!pod) return undefined;
  return pod.status?.phase === 'Pending' || /\brestart (its|the) /.test(next) ? topOwner(pod, facts) : undefined;
}

const lineOf = ({ command = '' }: Cause): string => (typeof command === 'string' ? command : command.line);

function stopCommand(deployment: Deployment, pod: Pod): Remedy {
  const scale = commandFor(deployment, 'balsactl scale', shortName(deployment), '--replicas', '0');
  const wait = commandFor(pod, 'kubectl wait --for=delete --timeout=10m', shortName(pod));
  return inTurn(scale, wait);
}

function withoutOverlap(cause: Cause, verb: string | undefined, deployment: Deployment, { pod, claim }: Writer): Cause {
  const risk = `a rolling update runs a second pod on claim ${claim}, which can corrupt a database`;
  const recreate = patchCommand(deployment, { spec: { strategy: { type: 'Recreate', rollingUpdate: null } } });
  const warned = { ...cause, evidence: [...cause.evidence, `${risk}, so the command stops the old pod first`] };

  if (cause.id === 'StaleSettings') {
    const restart = commandFor(deployment, 'balsactl rollout restart', shortName(deployment));
    return { ...warned, next: 'to give it the new value, restart it', command: inTurn(recreate, restart) };
  }

  // An undo restores the earlier strategy, so only a stop helps. It also restores the number of replicas.
  const first = verb === 'undo' ? stopCommand(deployment, pod) : recreate;
  if (verb === undefined || lineOf(cause).includes('--dry-run'))
    return { ...cause, evidence: [...cause.evidence, `${risk}, so before a change run: ${first.line}`] };
  return { ...warned, command: inTurn(first, cause.command!) };
}

export function withOneWriter(cause: Cause, facts: Facts): Cause {
  const line = lineOf(cause);
  if (cause.next === undefined || line.includes('"strategy":')) return cause;

  const [, verb, name, namespace] = changeOfDeployment.exec(line) ?? [];
  const workload = name ? facts.get(deployments, namespace, name, { quiet }) : workloadStartedBy(cause, facts);
  if (workload?.kind !== 'Deployment') return cause;

  const deployment = workload as Deployment;
  const { replicas = 1, strategy } = deployment.spec;
  const writers = writersOf(deployment, facts);
  // It may have been scaled down for another pod that repairs or copies its files.
  if (replicas === 0 && writers[0] !== undefined) {
    const { pod, claim } = writers[0];
    const next = `wait until ${shortName(pod)} has ended, because it writes to claim ${claim}; then ask again`;
    return { ...cause, next, command: undefined };
  }

  // Several replicas share their claim on purpose.
  if (replicas !== 1 || (strategy?.type === 'Recreate' && verb !== 'undo')) return cause;
  const own = writers.find(({ pod }) => topOwner(pod, facts).metadata?.uid === deployment.metadata.uid);
  return own === undefined ? cause : withoutOverlap(cause, verb, deployment, own);
}
