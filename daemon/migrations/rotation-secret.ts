// Releases up to 0.1.1 handed out the CAs of a rotation in a Secret, and left their keys there. They
// also left the rotation's last step announced to the agents, under an ID that only the Secret has.
import { unlessNotFound } from '../apimachinery/api-error.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import { endpointslices, secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { caStepAnnotation } from '../membership/join/server-list.ts';
import { caRows } from '../pki/layout.ts';
import type { Pki } from '../pki/pki.ts';
import { writeCas } from '../pki/rotation.ts';
import { rotationKey } from '../pki/rotation-record.ts';
import { hasReached, phaseOf, stepOf } from '../transport/tls/rotation-step.ts';
import type { MigrationContext } from './context.ts';

const field = ({ data = {} }: Secret, name: string): string =>
  Buffer.from(data[name.replace('/', '-')] ?? '', 'base64').toString('utf8');

const casIn = (secret: Secret): Partial<Pki['cas']> =>
  Object.fromEntries(
    caRows
      .map(({ name }) => [name, { cert: field(secret, `${name}.crt`), key: field(secret, `${name}.key`) }] as const)
      .filter(([, { cert }]) => cert !== ''),
  );

async function withdrawStep(client: ApiClient, step: string): Promise<void> {
  const key = { namespace: 'default', name: 'kubernetes' };
  const slice = await unlessNotFound(client.get(endpointslices, key));
  if (slice?.metadata.annotations?.[caStepAnnotation] !== step) return;
  const metadata = { annotations: { [caStepAnnotation]: null } };
  await client.patch(endpointslices, key, { metadata }, { type: 'merge' });
}

/** Takes the Secret's last step, in case this server stopped before it, and then removes what is left of the rotation. */
export async function migrate({ client, pki }: MigrationContext): Promise<void> {
  const secret = await unlessNotFound(client.get(secrets, rotationKey));
  if (secret === undefined) return;

  const step = `${field(secret, 'rotation')}.${field(secret, 'phase')}`;
  const phase = phaseOf(step) ?? 'trust';
  const cas = casIn(secret);
  // A restored snapshot may hold a finished rotation to CAs that this server does not have. They stay retired.
  if (cas.ca !== undefined && (phase !== 'forget' || hasReached(pki.cas.ca.cert, stepOf(cas.ca.cert, 'trust'))))
    await pki.change((directory) => writeCas(directory, phase, cas));

  await withdrawStep(client, step);
  await unlessNotFound(client.delete(secrets, rotationKey));
}
