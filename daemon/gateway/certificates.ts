/** The certificates and CAs that Gateways, ListenerSets and BackendTLSPolicies refer to. */
import {
  entriesOf,
  type Gateway,
  isConfigMapReference,
  isSecretReference,
  mayRefer,
  type Reference,
  type ReferenceGrant,
} from '../apimachinery/gateway-api.ts';
import { readCaBundle, readTlsSecret, type TlsSecret } from '../haproxy/certificates.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import type { ClientAuth, Owner } from '../haproxy/routing.ts';
import { type Fault, isFault } from './fault.ts';

export interface Resolver {
  readonly grants: readonly ReferenceGrant[];
  readonly references: References;
}

function permittedKey(reference: Reference, kind: string, owner: Owner, { grants }: Resolver): string | Fault {
  const from = { kind: owner.kind ?? '', namespace: owner.metadata?.namespace };
  const { namespace = from.namespace, name } = reference;
  const key = `${namespace}/${name}`;
  if (mayRefer(from, { kind, namespace, name }, grants)) return key;
  return {
    reason: 'RefNotPermitted',
    message: `no ReferenceGrant allows the reference to ${kind.toLowerCase()} ${key}`,
  };
}

export function certificateOf(
  reference: Reference,
  owner: Owner,
  resolver: Resolver,
  reason: string,
): TlsSecret | Fault {
  if (!isSecretReference(reference)) return { reason, message: `${reference.name} is not a Secret` };
  const key = permittedKey(reference, 'Secret', owner, resolver);
  if (isFault(key)) return key;
  const secret = readTlsSecret(resolver.references.secret(key, 'kubernetes.io/tls'));
  return typeof secret === 'string' ? { reason, message: `secret ${key} ${secret}` } : secret;
}

export interface Cas {
  /** PEM of the valid ones. */
  readonly ca: string;
  readonly unresolved: Fault | undefined;
  /** Set if none is valid. */
  readonly unaccepted: Fault | undefined;
}

export function casOf(
  list: readonly Reference[] | undefined,
  owner: Owner,
  resolver: Resolver,
  wrongKind: string,
): Cas {
  const found = entriesOf(list).map((reference): string | Fault => {
    if (!isConfigMapReference(reference)) return { reason: wrongKind, message: `${reference.name} is not a ConfigMap` };
    const key = permittedKey(reference, 'ConfigMap', owner, resolver);
    if (isFault(key)) return key;
    const configMap = resolver.references.configMap(key);
    const message = `configmap ${key} ${configMap ? 'has no valid PEM certificates in ca.crt' : 'does not exist'}`;
    return readCaBundle(configMap?.data?.['ca.crt']) ?? { reason: 'InvalidCACertificateRef', message };
  });
  const ca = found.filter((one) => !isFault(one)).join('');
  const unresolved = found.find(isFault);
  const message = unresolved?.message ?? 'caCertificateRefs is empty';
  return { ca, unresolved, unaccepted: ca ? undefined : { reason: 'NoValidCACertificate', message } };
}

/** How the HTTPS listeners on a port verify their clients, if they do. */
export function clientValidationOf(
  gateway: Gateway,
  port: number,
  resolver: Resolver,
): (Cas & { readonly auth: ClientAuth }) | undefined {
  const frontend = gateway.spec?.tls?.frontend;
  const { validation } = entriesOf(frontend?.perPort).find((one) => one.port === port)?.tls ?? frontend?.default ?? {};
  if (!validation) return undefined;
  const cas = casOf(validation.caCertificateRefs, gateway, resolver, 'InvalidCACertificateKind');
  return {
    ...cas,
    auth: { ca: cas.ca, mode: validation.mode === 'AllowInsecureFallback' ? 'unverified' : 'handshake' },
  };
}
