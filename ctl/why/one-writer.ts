/** Keeps a next step from scaling a Deployment up while another pod, which may repair or copy its files, writes to its claim. */
import { podsUsing } from '../../daemon/apimachinery/claim-users.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod, PodSpec } from '../../daemon/apimachinery/types/core-v1.ts';
import { deployments, persistentvolumeclaims, pods } from '../../daemon/apimachinery/types/resources.ts';
import type { TracedCause } from './explanation.ts';
import type { Facts } from './facts.ts';
import { targetOf } from './remedies.ts';
import { shortName } from './words.ts';

const quiet = true;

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

export function withOneWriter(cause: TracedCause, facts: Facts): TracedCause {
  const { kind, metadata: { namespace, name = '' } = {} } = targetOf(cause) ?? {};
  const deployment = kind === 'Deployment' && facts.get(deployments, namespace, name, { quiet });
  const [writer] = deployment && deployment.spec.replicas === 0 ? writersOf(deployment, facts) : [];
  if (writer === undefined) return cause;

  const next = `wait until ${shortName(writer.pod)} has ended, because it writes to claim ${writer.claim}; then ask again`;
  return { ...cause, next, command: undefined };
}
