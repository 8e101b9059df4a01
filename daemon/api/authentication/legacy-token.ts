import { timingSafeEqual } from 'node:crypto';
import { copyJson } from '../../apimachinery/json-value.ts';
import { legacyClaim, legacyIssuer } from '../../apimachinery/legacy-token.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import type { Logger } from '../../lib/logger.ts';
import { selfWrite } from '../bootstrap/bootstrap.ts';
import type { Registry } from '../registry/registry.ts';
import { isFrom, type TokenSource } from './bearer-token.ts';
import { type ServiceAccountTokens, serviceAccountIdentity } from './service-account-token.ts';

// KEP-2799.
const lastUsedLabel = 'kubernetes.io/legacy-token-last-used';
const invalidSinceLabel = 'kubernetes.io/legacy-token-invalid-since';

/** Tokens of service accounts that are kept in Secrets. */
export function legacyTokens(tokens: ServiceAccountTokens, registry: Registry, logger: Logger): TokenSource {
  const secrets = registry.require('', 'v1', 'secrets');
  const accounts = registry.require('', 'v1', 'serviceaccounts');
  /** The day on which it was last tried to note the use of a Secret, as it is stored. */
  const noted = new WeakMap<object, string>();

  return {
    name: 'legacy-service-account',
    async authenticate(token) {
      const claims = isFrom(legacyIssuer, token) ? await tokens.signedClaims(token, legacyIssuer) : undefined;
      if (claims === undefined) return undefined;
      const claim = (which: keyof typeof legacyClaim): string => String(claims[legacyClaim[which]] ?? '');
      const namespace = claim('namespace');
      const identity = serviceAccountIdentity(namespace, claim('account'), claim('uid'));
      if (claims.sub !== identity.name) throw new Error('sub claim is invalid');

      const stored = registry.objects.cached(secrets, `${namespace}/${claim('secret')}`);
      const secret = stored?.object as Secret;
      if (stored === undefined || secret.metadata.deletionTimestamp !== undefined)
        throw new Error('Token has been invalidated');
      const [kept, shown] = [Buffer.from(secret.data?.['token'] ?? '', 'base64'), Buffer.from(token)];
      if (kept.length !== shown.length || !timingSafeEqual(kept, shown))
        throw new Error("Token does not match server's copy");
      const account = registry.objects.cached(accounts, `${namespace}/${claim('account')}`)?.object.metadata;
      if (account?.uid !== claim('uid') || account.deletionTimestamp !== undefined) {
        throw new Error(`ServiceAccount ${namespace}/${claim('account')} has been deleted`);
      }

      const today = new Date().toISOString().slice(0, 10);
      if (secret.metadata.labels?.[lastUsedLabel] !== today && noted.get(stored) !== today) {
        noted.set(stored, today);
        const target = { row: secrets, namespace, name: stored.name, subresource: '' };
        // Not waited for: a webhook that is asked about this write may need the same token to answer.
        registry.writes
          .update(target, (current) => usedOn(today, current), selfWrite)
          .catch((error: unknown) => {
            logger.warn({ err: error, secret: stored.key }, 'cannot record the last use of a legacy token');
          });
      }
      if (secret.metadata.labels?.[invalidSinceLabel])
        throw new Error(`the token in secret ${stored.key} has been marked invalid`);
      return { identity };
    },
  };
}

function usedOn(day: string, secret: KubernetesObject): KubernetesObject {
  const next = copyJson(secret);
  next.metadata!.labels = { ...next.metadata!.labels, [lastUsedLabel]: day };
  return next;
}
