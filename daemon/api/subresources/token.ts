import { formatTime } from '../../apimachinery/time.ts';
import type { TokenRequest, TokenReview } from '../../apimachinery/types/authentication-v1.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod, ServiceAccount } from '../../apimachinery/types/core-v1.ts';
import type { CSIDriver } from '../../apimachinery/types/storage-v1.ts';
import { own } from '../../lib/own-keys.ts';
import type { BearerTokens } from '../authentication/bearer-token.ts';
import type { BoundObject, ServiceAccountTokens } from '../authentication/service-account-token.ts';
import { nodeNameOf } from '../authorization/node.ts';
import { trackUnstored } from '../patch/managed-fields.ts';
import type { Registry } from '../registry/registry.ts';
import type { CreatedSubresource, ResourceApi, SubresourceCreate, VirtualResource } from '../resource-api.ts';
import { badRequest, conflict, forbidden, invalid, notFound } from '../status-errors.ts';

const authentication = { group: 'authentication.k8s.io', version: 'v1' };
const minSeconds = 600;
const maxSeconds = 2 ** 32;
const defaultSeconds = 3600;
/**
 * The lifetime that a pod's projected volume asks for. Such tokens, if they are for the API alone, live a year so that
 * old clients that never re-read them keep working.
 */
const extendedFrom = 3607;
const extendedSeconds = 365 * 24 * 3600;

const boundResources = { Pod: 'pods', Secret: 'secrets', Node: 'nodes' } as const;
const requestKind = {
  ...authentication,
  kind: 'TokenRequest',
  definition: 'io.k8s.api.authentication.v1.TokenRequest',
};

/** `serviceaccounts/token`: a signed token for a service account, bound to an object when asked. */
export function tokenRequests(tokens: ServiceAccountTokens, apiAudiences: readonly string[]): CreatedSubresource {
  return { kind: requestKind, create: (request) => issue(request, tokens, apiAudiences) };
}

async function issue(
  { api, row, namespace, name, body, write }: SubresourceCreate,
  tokens: ServiceAccountTokens,
  apiAudiences: readonly string[],
): Promise<object> {
  const request = body as TokenRequest;
  const account = (await api.registry.reads.get(row, namespace, name)).object as ServiceAccount;
  if (request.metadata?.name && request.metadata.name !== name) {
    const detail = `Invalid value: ${JSON.stringify(request.metadata.name)}: must match the service account name if specified`;
    throw invalid({ group: authentication.group, kind: 'TokenRequest' }, name, [
      { type: 'FieldValueInvalid', field: 'metadata.name', detail },
    ]);
  }
  const accountUid = request.metadata?.uid;
  if (accountUid && accountUid !== account.metadata.uid) {
    const why = `the UID in the token request (${accountUid}) does not match the UID of the service account (${account.metadata.uid})`;
    throw conflict({ group: authentication.group, resource: 'TokenRequest' }, name, why);
  }
  const seconds = request.spec?.expirationSeconds ?? defaultSeconds;
  const { attestations = {} } = request.spec ?? {};
  if (Object.keys(attestations).length > 0) {
    // Only a token that is bound to a webhook has them, which is behind a gate that is off.
    const detail = `Invalid value: ${JSON.stringify(attestations)}: attestations may only be specified with a webhook bound object reference`;
    throw invalid(requestKind, '', [{ type: 'FieldValueInvalid', field: 'spec.attestations', detail }]);
  }
  const wrongExpiry = (why: string) =>
    invalid({ group: authentication.group, kind: 'TokenRequest' }, '', [
      { type: 'FieldValueInvalid', field: 'spec.expirationSeconds', detail: `Invalid value: ${seconds}: ${why}` },
    ]);
  if (seconds < minSeconds) throw wrongExpiry('may not specify a duration less than 10 minutes');
  if (seconds > maxSeconds) throw wrongExpiry('may not specify a duration larger than 2^32 seconds');
  const audiences = request.spec?.audiences?.length ? request.spec.audiences : apiAudiences;
  const reference = request.spec?.boundObjectRef ?? undefined;
  // A kubelet gets tokens for what runs on its node alone, and only as long as that is there.
  const requester = nodeNameOf(write.identity);
  if (requester !== undefined) {
    if (reference?.apiVersion !== 'v1' || reference.kind !== 'Pod' || !reference.name) {
      throw forbidden(row.handle, name, 'node requested token not bound to a pod');
    }
    if (!reference.uid) throw forbidden(row.handle, name, 'node requested token with a pod binding without a uid');
  }
  let bound: BoundObject | undefined;
  let node: { name: string; uid: string } | undefined;
  if (reference !== undefined) {
    const kind = reference.kind as keyof typeof boundResources;
    const resource = /^[^/]+\//.test(reference.apiVersion ?? '') ? undefined : own(boundResources, kind);
    if (resource === undefined) {
      throw badRequest(
        `cannot bind token to object of type ${reference.apiVersion?.includes('/') ? '' : '/'}${reference.apiVersion ?? ''}, Kind=${reference.kind ?? ''}`,
      );
    }
    const boundRow = api.registry.require('', 'v1', resource);
    const stored = await api.registry.reads.get(boundRow, kind === 'Node' ? '' : namespace, reference.name ?? '');
    const uid = stored.object.metadata?.uid ?? '';
    if (reference.uid && reference.uid !== uid) {
      throw conflict(
        { group: '', resource: kind },
        reference.name ?? '',
        `the UID in the bound object reference (${reference.uid}) does not match the UID in record. The object might have been deleted and then recreated`,
      );
    }
    bound = { kind, name: reference.name ?? '', uid };
    if (kind === 'Pod') {
      const pod = stored.object as Pod;
      if (pod.spec?.serviceAccountName !== name) {
        throw badRequest(
          `cannot bind token for serviceaccount ${JSON.stringify(name)} to pod running with different serviceaccount name.`,
        );
      }
      const nodeName = pod.spec?.nodeName;
      if (requester !== undefined && nodeName !== requester) {
        throw forbidden(row.handle, name, 'node requested token bound to a pod scheduled on a different node');
      }
      if (requester !== undefined) {
        const strange = strangeAudience(api, write.identity.name, pod, request.spec?.audiences ?? [], (audience) =>
          api.authorizer.authorize({
            identity: write.identity,
            verb: 'request-serviceaccounts-token-audience',
            resource: { group: '', version: 'v1', resource: audience, subresource: '', namespace, name },
          }),
        );
        if (strange !== undefined) throw forbidden(row.handle, name, strange);
      }
      if (nodeName) {
        const found = api.registry.objects.cached(api.registry.require('', 'v1', 'nodes'), nodeName);
        node = { name: nodeName, uid: found?.object.metadata?.uid ?? '' };
      }
    }
  }
  if (account.metadata?.uid === undefined) throw notFound(row.handle, name);
  const extended =
    seconds === extendedFrom && bound?.kind === 'Pod' && audiences.every((audience) => apiAudiences.includes(audience));
  const { token, expiresAt, credentialId } = await tokens.sign({
    namespace,
    name,
    uid: account.metadata.uid,
    audiences,
    expiresInSeconds: extended ? extendedSeconds : seconds,
    askedSeconds: extended ? seconds : undefined,
    ...(bound === undefined ? {} : { bound }),
    ...(node === undefined ? {} : { node }),
  });
  // The annotation lets an auditor trace the token's use to the user who requested it.
  write.notes?.annotate('authentication.kubernetes.io/issued-credential-id', credentialId);
  const told = extended ? new Date(Date.now() + seconds * 1000) : expiresAt;
  const asked: TokenRequest = { metadata: {}, spec: { ...request.spec, expirationSeconds: seconds } };
  trackUnstored(asked, requestKind, write.fieldManager, 'token');
  return {
    kind: 'TokenRequest',
    apiVersion: 'authentication.k8s.io/v1',
    metadata: { name, namespace, uid: account.metadata.uid, creationTimestamp: formatTime(), ...asked.metadata },
    spec: { audiences, expirationSeconds: seconds, boundObjectRef: reference ?? null },
    status: { token, expirationTimestamp: formatTime(told) },
  };
}

/**
 * A kubelet gets tokens only for whom its pods talk to: those their volumes name, those that the CSI drivers of their volumes
 * want, and those that the administrator allows it (`mayAsk`).
 */
function strangeAudience(
  { registry }: ResourceApi,
  user: string,
  pod: Pod,
  audiences: readonly string[],
  mayAsk: (audience: string) => { readonly allowed: boolean },
): string | undefined {
  if (audiences.length > 1) return 'node may only request 0 or 1 audiences';
  const [audience = ''] = audiences;
  const isNamed = (pod.spec.volumes ?? []).some(({ projected }) =>
    projected?.sources?.some(
      ({ serviceAccountToken: token }) => token !== undefined && (token.audience ?? '') === audience,
    ),
  );
  const isWanted = () => {
    const drivers = registry.require('storage.k8s.io', 'v1', 'csidrivers');
    return [...driversOf(registry, pod)].some((name) => {
      const driver = registry.objects.cached(drivers, name)?.object as CSIDriver | undefined;
      return driver?.spec.tokenRequests?.some((token) => token.audience === audience);
    });
  };
  if (isNamed || isWanted() || (audience !== '' && mayAsk(audience).allowed)) return undefined;
  return `${user} is not authorized to request tokens for audience ${JSON.stringify(audience)}`;
}

/** The CSI drivers of a pod's volumes: those it names itself, and those of the volumes that its claims are bound to. */
function* driversOf(registry: Registry, { metadata, spec }: Pod): Generator<string> {
  const claims = registry.require('', 'v1', 'persistentvolumeclaims');
  const volumes = registry.require('', 'v1', 'persistentvolumes');
  const namespace = metadata?.namespace ?? '';
  for (const { name, csi, persistentVolumeClaim, ephemeral } of spec.volumes ?? []) {
    if (csi !== undefined) yield csi.driver;
    const claimName = ephemeral === undefined ? persistentVolumeClaim?.claimName : `${metadata?.name ?? ''}-${name}`;
    if (claimName === undefined) continue;
    const claim = registry.objects.cached(claims, `${namespace}/${claimName}`)?.object as
      | PersistentVolumeClaim
      | undefined;
    const volume = claim?.spec?.volumeName;
    if (!volume) continue;
    const driver = (registry.objects.cached(volumes, volume)?.object as PersistentVolume | undefined)?.spec?.csi
      ?.driver;
    if (driver !== undefined) yield driver;
  }
}

/** `tokenreviews`: who a token is, and for which of the asked audiences it counts. */
export function tokenReviews(tokens: BearerTokens): VirtualResource {
  return {
    kind: {
      ...authentication,
      kind: 'TokenReview',
      resource: 'tokenreviews',
      namespaced: false,
      definition: 'io.k8s.api.authentication.v1.TokenReview',
    },
    async create({ body }) {
      const review = body as TokenReview;
      const token = review.spec?.token ?? '';
      if (token === '') throw badRequest('token is required for TokenReview in authentication');
      const wanted = review.spec?.audiences?.length ? review.spec.audiences : tokens.apiAudiences;
      const verified = await tokens.verify(token, wanted);
      if ('error' in verified) return { ...review, status: { user: {}, error: verified.error } };
      const { name, uid, groups, extra } = verified.identity;
      return {
        ...review,
        status: { authenticated: true, user: { username: name, uid, groups, extra }, audiences: verified.audiences },
      };
    },
  };
}
