import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { ConfigSource } from '../container/environment.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletEvents } from '../events.ts';
import type { RegistryAuth } from '../runtime/runtime.ts';
import type { NodeCredentials } from './node-credentials.ts';
import { anyone, type PullRecords, secretGrant, sha256 } from './pull-records.ts';
import { type PullCredential, pullCredentials } from './pull-secrets.ts';

/** Access outlasts a change of the password in the Secret, and is shared by Secrets with the same password. */
export const grantsOf = ({ auth, secretUid }: PullCredential): string[] => [
  `auth:${sha256(JSON.stringify(auth))}`,
  secretGrant(secretUid),
];

/** A pod that was given an image keeps it, also while its Secret cannot be read. */
export const podGrant = (pod: Pod): string => `pod:${uidOf(pod)}`;

interface PullAttempt {
  readonly auth: RegistryAuth | undefined;
  readonly grants: string[];
}

interface ImageAccess {
  mayUse(pod: Pod, image: string, id: string): Promise<boolean>;
  attempts(pod: Pod, image: string, signal: AbortSignal | undefined): AsyncGenerator<PullAttempt>;
}

/** Decides which pods may use an image, and with which credentials they pull it. */
export function imageAccess(
  records: PullRecords,
  config: ConfigSource,
  events: KubeletEvents,
  nodeCredentials: NodeCredentials,
): ImageAccess {
  /** Whether the pod has shown, or need not show, that it could pull an image that the node has. */
  async function mayUse(pod: Pod, image: string, id: string): Promise<boolean> {
    const grants = await records.grantsOf(id);
    if (grants === undefined || grants.includes(anyone) || grants.includes(podGrant(pod))) return true;
    const known = (await pullCredentials(pod, image, config)).credentials
      .map(grantsOf)
      .find((own) => own.some((one) => grants.includes(one)));
    if (known !== undefined) await records.grant(id, [...known, podGrant(pod)]);
    return known !== undefined;
  }

  /** The credentials to try, with who may use the image afterwards: the pod's, then the node's, which every pod has. */
  async function* attempts(pod: Pod, image: string, signal: AbortSignal | undefined): AsyncGenerator<PullAttempt> {
    const { credentials, problems: unusable } = await pullCredentials(pod, image, config);
    for (const one of credentials) yield { auth: one.auth, grants: [...grantsOf(one), podGrant(pod)] };
    const { auths, problems } = await nodeCredentials(image, signal);
    if (problems.length > 0) {
      const message = `Unable to use the node's registry credentials (its log says more): ${problems.join('; ')}`;
      events.pod(pod, 'Warning', 'FailedToRetrieveImagePullSecret', message);
    }
    for (const auth of auths) yield { auth, grants: [anyone] };
    if (credentials.length + auths.length === 0) yield { auth: undefined, grants: [anyone] };

    // Every attempt has failed. Until then, a missing Secret is no fault: many charts name one in case it is needed.
    if (unusable.length === 0) return;
    const message = `Unable to use image pull secrets: ${unusable.join('; ')}`;
    events.pod(pod, 'Warning', 'FailedToRetrieveImagePullSecret', message);
  }

  return { mayUse, attempts };
}
