import type { KeyObject } from 'node:crypto';

export interface PodKeyType {
  /** As Node names it. */
  readonly type: 'rsa' | 'ec' | 'ed25519' | `ml-dsa-${44 | 65 | 87}`;
  readonly modulusLength?: number;
  readonly namedCurve?: string;
  /** The AlgorithmIdentifier of the key's signature on a request, as DER in hex, and the hash that it names. */
  readonly algorithm: string;
  readonly hash?: string;
}

const rsa = { type: 'rsa', algorithm: '300d06092a864886f70d01010b0500', hash: 'sha256' } as const;

/** The keys that a pod's certificate can have, by the `keyType` of its projection. */
export const podKeyTypes: ReadonlyMap<string, PodKeyType> = new Map<string, PodKeyType>([
  ['RSA3072', { ...rsa, modulusLength: 3072 }],
  ['RSA4096', { ...rsa, modulusLength: 4096 }],
  ['ECDSAP256', { type: 'ec', namedCurve: 'prime256v1', algorithm: '300a06082a8648ce3d040302', hash: 'sha256' }],
  ['ECDSAP384', { type: 'ec', namedCurve: 'secp384r1', algorithm: '300a06082a8648ce3d040303', hash: 'sha384' }],
  ['ECDSAP521', { type: 'ec', namedCurve: 'secp521r1', algorithm: '300a06082a8648ce3d040304', hash: 'sha512' }],
  ['ED25519', { type: 'ed25519', algorithm: '300506032b6570' }],
  ['MLDSA44', { type: 'ml-dsa-44', algorithm: '300b0609608648016503040311' }],
  ['MLDSA65', { type: 'ml-dsa-65', algorithm: '300b0609608648016503040312' }],
  ['MLDSA87', { type: 'ml-dsa-87', algorithm: '300b0609608648016503040313' }],
]);

export const isPodKey = ({ asymmetricKeyType, asymmetricKeyDetails: details }: KeyObject): boolean =>
  podKeyTypes
    .values()
    .some(
      ({ type, modulusLength, namedCurve }) =>
        type === asymmetricKeyType && modulusLength === details?.modulusLength && namedCurve === details?.namedCurve,
    );
