// A token of the backup gateway. The leader issues it for one step of one operation, and any server checks it.
import { createHmac, timingSafeEqual } from 'node:crypto';
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import type { OperationStep } from '../../operations/rules/step-table.ts';

export interface GatewayGrant {
  readonly node: string;
  /** The PersistentVolume that has the operation. */
  readonly volume: string;
  readonly operation: string;
  readonly step: OperationStep;
  /** The folder of the repository to which the node gets access. */
  readonly folder: string;
  readonly keyId: string;
  /** Only for the backup of an entry of the trash, which has no operation that could end the grant. */
  readonly expiresAt?: number;
  /** `locationDigestOf` the main repository. compat(0.6.0): A leader of that release leaves it out. */
  readonly location?: string;
}

const signatureOf = (secret: string, payload: string): string =>
  createHmac('sha256', secret).update(`balsa backup gateway ${payload}`).digest('base64url');

/** Returns a token that holds `grant`, signed with `secret`. All servers know the secret, and no agent does. */
export function issueToken(secret: string, grant: GatewayGrant): string {
  const payload = Buffer.from(JSON.stringify(grant)).toString('base64url');
  return `${payload}.${signatureOf(secret, payload)}`;
}

/**
 * Verifies a token, and returns the access that it grants. Returns undefined unless a server has signed the token, the
 * operation is still at the step that the token names or the token has not expired, and the token's node is still in the
 * cluster.
 */
export async function grantOf(client: ApiClient, secret: string, token: string): Promise<GatewayGrant | undefined> {
  const [payload = '', signature = ''] = token.split('.');
  const [given, expected] = [Buffer.from(signature), Buffer.from(signatureOf(secret, payload))];
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) return undefined;
  const grant: GatewayGrant = JSON.parse(Buffer.from(payload, 'base64url').toString());
  const [volume, node] = await Promise.all([
    unlessNotFound(client.get(persistentvolumes, { name: grant.volume })),
    unlessNotFound(client.get(nodes, { name: grant.node })),
  ]);
  if (grant.expiresAt !== undefined) return node && Date.now() < grant.expiresAt ? grant : undefined;
  const { id, step, target } = (volume && operationOf(volume)) ?? {};
  return node && id === grant.operation && step === grant.step && target?.node === grant.node ? grant : undefined;
}
