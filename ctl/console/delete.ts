import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { rawJson } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';
import type { Located } from './parameters.ts';

/** Deletes the object that the user saw, and no later one of its name. */
export async function deleteObject(client: ControlClient, { path, reference }: Located, uid: string): Promise<string> {
  // The server checks the UID too, but its refusal does not say what to do.
  if ((await rawJson<KubernetesObject>(client, path)).metadata?.uid !== uid)
    throw new Error('Not deleted: another object has taken its name. Cancel, and look at the new one first.');
  const { objects } = await client.delete({ ...reference, labelSelector: '', uid });
  return `${objects.join()} deleted`;
}
