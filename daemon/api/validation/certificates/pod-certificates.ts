import type { KeyObject } from 'node:crypto';
import { CertificateRequestError, readStubRequest } from '../../../apimachinery/certificate-request.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import { labelKeyErrors } from '../../../apimachinery/label-syntax.ts';
import { dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import { isPodKey, podKeyTypes } from '../../../apimachinery/pod-keys.ts';
import type { PodCertificateRequest } from '../../../apimachinery/types/certificates-v1.ts';
import type { PodCertificateProjection } from '../../../apimachinery/types/core-v1.ts';
import {
  type Errors,
  immutableMessage,
  invalid,
  invalidAll,
  invalidUnshown,
  notSupported,
  required,
  tooLong,
} from '../field-error.ts';
import { maxAnnotationSize } from '../object-meta.ts';
import { validateSignerName } from './signer-name.ts';

export const leastLifetimeSeconds = 3600;
const mostUidBytes = 128;
const mostStubBytes = 10 * 1024;

/** A day for Kubernetes' own signers, and 91 days for others. */
const mostLifetimeSeconds = (signerName = ''): number =>
  (`.${signerName.split('/')[0]}`.endsWith('.kubernetes.io') ? 1 : 91) * 86_400;

function validateUserAnnotations(annotations: Record<string, string> | undefined, field: string, errors: Errors): void {
  let bytes = 0;
  for (const [written, value] of Object.entries(annotations ?? {})) {
    const key = written.toLowerCase();
    const problems = labelKeyErrors(key);
    if (key === '') required(errors, field);
    else if (problems.length > 0) invalidAll(errors, field, key, problems);
    else if (!key.includes('/')) invalid(errors, field, key, 'must be a domain-prefixed key (such as "acme.io/foo")');
    bytes += Buffer.byteLength(written) + Buffer.byteLength(value);
  }
  if (bytes > maxAnnotationSize) tooLong(errors, field, maxAnnotationSize);
}

const stubField = 'spec.stubPKCS10Request';
const curveNames: Readonly<Record<string, string>> = { secp224r1: 'P-224' };

function refuseKey({ asymmetricKeyDetails: details }: KeyObject, errors: Errors): void {
  const { modulusLength, namedCurve } = details ?? {};
  if (namedCurve !== undefined) {
    const curve = `curve ${curveNames[namedCurve] ?? namedCurve}`;
    invalid(errors, stubField, curve, 'elliptic public keys must use curve P256, P384, or P521');
  } else if (modulusLength !== undefined) {
    invalid(errors, stubField, `${modulusLength}-bit modulus`, 'RSA keys must have modulus size 3072 or 4096');
  } else {
    invalidUnshown(errors, stubField, 'unknown public key type; supported types are Ed25519, ECDSA, RSA, and ML-DSA');
  }
}

function validateStub(stub: string | undefined, errors: Errors): void {
  if (!stub) {
    const message = 'exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set';
    invalidUnshown(errors, 'spec', message);
    return;
  }
  if (Buffer.byteLength(stub, 'base64') > mostStubBytes) {
    tooLong(errors, stubField, mostStubBytes);
    return;
  }

  try {
    const { publicKey, isSigned } = readStubRequest(stub);
    if (!isPodKey(publicKey)) refuseKey(publicKey, errors);
    else if (!isSigned()) invalidUnshown(errors, stubField, 'invalid signature');
  } catch (error) {
    if (!(error instanceof CertificateRequestError)) throw error;
    invalidUnshown(errors, stubField, 'must be a valid PKCS#10 CSR');
  }
}

export function validatePodCertificateRequest({ spec }: PodCertificateRequest, errors: Errors): void {
  validateSignerName(spec.signerName, 'spec.signerName', errors);
  validateUserAnnotations(spec.unverifiedUserAnnotations, 'spec.unverifiedUserAnnotations', errors);
  for (const subject of ['pod', 'serviceAccount', 'node'] as const) {
    const [name = '', uid = ''] = [spec[`${subject}Name`], spec[`${subject}UID`]];
    invalidAll(errors, `spec.${subject}Name`, name, dns1123Subdomain(name));
    if (uid === '') invalid(errors, `spec.${subject}UID`, uid, 'must not be empty');
    if (Buffer.byteLength(uid) > mostUidBytes) tooLong(errors, `spec.${subject}UID`, mostUidBytes);
  }

  const [seconds = 0, most] = [spec.maxExpirationSeconds, mostLifetimeSeconds(spec.signerName)];
  if (seconds < leastLifetimeSeconds || seconds > most) {
    invalid(errors, 'spec.maxExpirationSeconds', seconds, `must be in the range [${leastLifetimeSeconds}, ${most}]`);
  }
  validateStub(spec.stubPKCS10Request, errors);
}

export function validatePodCertificateRequestUpdate(
  { spec }: PodCertificateRequest,
  old: PodCertificateRequest,
  errors: Errors,
): void {
  if (!equalJson(spec, old.spec)) invalid(errors, 'spec', spec, immutableMessage);
}

/** Validates the certificate that a pod's projection asks for. */
export function validateWantedCertificate(projection: PodCertificateProjection, at: string, errors: Errors): void {
  const { signerName, userAnnotations, keyType = '', maxExpirationSeconds: seconds } = projection;
  validateSignerName(signerName, `${at}.signerName`, errors);
  validateUserAnnotations(userAnnotations, `${at}.userAnnotations`, errors);
  if (!podKeyTypes.has(keyType)) notSupported(errors, `${at}.keyType`, keyType, [...podKeyTypes.keys()]);
  if (seconds === undefined) return;

  const most = mostLifetimeSeconds(signerName);
  const refuse = (bound: string): void =>
    invalid(errors, `${at}.maxExpirationSeconds`, seconds, `if provided, maxExpirationSeconds must be ${bound}`);
  if (seconds < leastLifetimeSeconds) refuse(`>= ${leastLifetimeSeconds}`);
  if (seconds > most) refuse(`<= ${most}`);
}
