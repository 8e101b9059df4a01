import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import type { Located } from './parameters.ts';

/** Deletes the object that the user saw, and no later one of its name. */
export async function deleteObject(
  client: ControlClient,
  { resource, reference }: Located,
  uid: string,
): Promise<string> {
  // The server checks the UID too, but its refusal does not say what to do.
  if ((await apiOf(client).get(resource, reference)).metadata?.uid !== uid)
    throw new Error('Not deleted: another object has taken its name. Cancel, and look at the new one first.');
  const { objects } = await client.delete({ ...reference, labelSelector: '', uid });
  return `${objects.join()} deleted`;
}
