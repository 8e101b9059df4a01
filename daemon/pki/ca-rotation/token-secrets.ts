import { createPrivateKey, createPublicKey } from 'node:crypto';
import { calculateJwkThumbprint, exportJWK, SignJWT } from 'jose';
import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import {
  accountNameAnnotation,
  accountUidAnnotation,
  legacyClaims,
  tokenSecretType,
} from '../../apimachinery/legacy-token.ts';
import { secrets, serviceaccounts } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Pki } from '../pki.ts';
import type { Progress } from './waiter.ts';

/** The `kid` in the tokens of this key. */
export const keyIdOfPem = async (publicKey: string): Promise<string> =>
  calculateJwkThumbprint(await exportJWK(createPublicKey(publicKey)));

/** Replaces the token in each Secret of type `kubernetes.io/service-account-token`. */
export async function* reissueTokenSecrets(client: ApiClient, key: Pki['serviceAccount']): Progress {
  const header = { alg: 'RS256', kid: await keyIdOfPem(key.publicKey) };
  const privateKey = createPrivateKey(key.privateKey);
  for (const secret of (await client.list(secrets, { fieldSelector: `type=${tokenSecretType}` })).items) {
    const { namespace = '', name = '', uid, annotations = {} } = secret.metadata;
    try {
      const accountKey = { namespace, name: annotations[accountNameAnnotation] ?? '' };
      const account = await unlessNotFound(client.get(serviceaccounts, accountKey));
      // The token controller deletes such a Secret, or has yet to fill it.
      if (account === undefined || account.metadata.uid !== annotations[accountUidAnnotation]) continue;
      const token = await new SignJWT(legacyClaims(account, secret)).setProtectedHeader(header).sign(privateKey);
      const patch = { metadata: { uid }, data: { token: Buffer.from(token).toString('base64') } };
      await client.patch(secrets, { namespace, name }, patch, { type: 'merge' });
      yield { text: `secret ${namespace}/${name} has a new token: replace your copies of it` };
    } catch (error) {
      if (!isApiError(error)) throw error;
      yield { text: `secret ${namespace}/${name} cannot get a new token (${error.message}): create it again` };
    }
  }
}
