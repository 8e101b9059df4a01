import type { VolumesClient } from '../client/services.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { follow } from './follow.ts';

/** `balsactl volume cancel`. */
export async function cancel(
  client: VolumesClient,
  claim: string,
  flags: OutputFlags & { readonly namespace?: string },
): Promise<void> {
  const request = { namespace: flags.namespace ?? 'default', claim, id: '' };
  const undoing = await client.cancelOperation(request);
  const { namespace, type, error, message } = await follow(client, undoing);
  const noun = type === 'Convert' ? 'conversion' : type.toLowerCase();
  if (error === '') throw new Error(`the ${noun} of ${namespace}/${claim} had already finished`);
  const text = `the ${noun} of ${namespace}/${claim} was cancelled${message && `; ${message}`}`;
  tell(flags, text, { namespace, claim, type });
}
