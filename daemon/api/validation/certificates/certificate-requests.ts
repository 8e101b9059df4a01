import { readCertificate } from '../../../apimachinery/certificate.ts';
import { CertificateRequestError, readCertificateRequest } from '../../../apimachinery/certificate-request.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import { pemBlocks } from '../../../apimachinery/pem.ts';
import type { CertificateSigningRequest } from '../../../apimachinery/types/certificates-v1.ts';
import { duplicate, type Errors, forbidden, invalid, notSupported, required } from '../field-error.ts';
import { unifiedDiff } from '../unified-diff.ts';
import { validateSignerName } from './signer-name.ts';

type Condition = NonNullable<NonNullable<CertificateSigningRequest['status']>['conditions']>[number];

const leastExpirationSeconds = 600;

/** The key usages that a certificate request may name. */
const keyUsages: readonly string[] = [
  'any',
  'cert sign',
  'client auth',
  'code signing',
  'content commitment',
  'crl sign',
  'data encipherment',
  'decipher only',
  'digital signature',
  'email protection',
  'encipher only',
  'ipsec end system',
  'ipsec tunnel',
  'ipsec user',
  'key agreement',
  'key encipherment',
  'microsoft sgc',
  'netscape sgc',
  'ocsp signing',
  's/mime',
  'server auth',
  'signing',
  'timestamping',
];

export function validateCertificateRequest({ spec }: CertificateSigningRequest, errors: Errors): void {
  try {
    readCertificateRequest(spec.request ?? '');
  } catch (error) {
    if (!(error instanceof CertificateRequestError)) throw error;
    invalid(errors, 'spec.request', spec.request || null, error.message);
  }
  const { usages = [] } = spec;
  if (usages.length === 0) required(errors, 'spec.usages');
  for (const [index, usage] of usages.entries()) {
    const at = `spec.usages[${index}]`;
    if (!keyUsages.includes(usage)) notSupported(errors, at, usage, keyUsages);
    else if (usages.indexOf(usage) !== index) duplicate(errors, at, usage);
  }
  if (spec.signerName === 'kubernetes.io/legacy-unknown') {
    invalid(errors, 'spec.signerName', spec.signerName, 'the legacy signerName is not allowed via this API version');
  } else validateSignerName(spec.signerName, 'spec.signerName', errors);
  if (spec.expirationSeconds !== undefined && spec.expirationSeconds < leastExpirationSeconds) {
    invalid(
      errors,
      'spec.expirationSeconds',
      spec.expirationSeconds,
      'may not specify a duration less than 600 seconds (10 minutes)',
    );
  }
}

const decisions = ['Approved', 'Denied'];
/** The conditions that cannot be removed once they are set. */
const lasting = [...decisions, 'Failed'];
const conditionStatuses = ['False', 'True', 'Unknown'];

const conditionsOf = ({ status }: CertificateSigningRequest): readonly Condition[] => status?.conditions ?? [];
const ofType = (request: CertificateSigningRequest, type: string): Condition[] =>
  conditionsOf(request).filter((condition) => condition.type === type);

const hasBoth = (conditions: readonly Condition[]): boolean =>
  decisions.every((decision) => conditions.some(({ type }) => type === decision));
const hasTwins = (conditions: readonly Condition[]): boolean =>
  new Set(conditions.map(({ type }) => type)).size < conditions.length;

/** Validates the conditions, and tolerates the errors that the old conditions already had. */
function validateRequestConditions(conditions: readonly Condition[], old: readonly Condition[], errors: Errors): void {
  const [maySayBoth, mayRepeat, mayBeEmpty] = [hasBoth(old), hasTwins(old), old.some(({ type }) => !type)];
  const seen = new Set<string>();
  for (const [index, { type = '', status = '' }] of conditions.entries()) {
    const at = `status.conditions[${index}]`;
    const statuses = lasting.includes(type) ? ['True'] : conditionStatuses;
    if (type === '' && !mayBeEmpty) required(errors, `${at}.type`);
    if (status === '') required(errors, `${at}.status`);
    else if (!statuses.includes(status)) notSupported(errors, `${at}.status`, status, statuses);
    if (!maySayBoth && decisions.some((other) => other !== type && seen.has(other)) && decisions.includes(type)) {
      invalid(errors, `${at}.type`, type, 'Approved and Denied conditions are mutually exclusive');
    }
    if (seen.has(type) && !mayRepeat) duplicate(errors, `${at}.type`, type);
    seen.add(type);
  }
}

/** Returns the error in a PEM certificate chain, or undefined if it is valid. */
function certificateProblem(pem: string): string | undefined {
  const blocks = pemBlocks(pem);
  for (const { type, hasHeaders, der } of blocks) {
    if (type !== 'CERTIFICATE') return `only CERTIFICATE PEM blocks are allowed, found ${JSON.stringify(type)}`;
    if (hasHeaders) return 'no PEM block headers are permitted';
    if (readCertificate(der) === undefined) return 'x509: malformed certificate';
  }
  return blocks.length === 0 ? 'must contain at least one CERTIFICATE PEM block' : undefined;
}

/** By which path a request is changed: its approval alone decides, its status alone has the certificate. */
type Path = 'main' | 'approval' | 'status';

function validateChange(
  path: Path,
  request: CertificateSigningRequest,
  old: CertificateSigningRequest,
  errors: Errors,
): void {
  // No update changes the spec, so it is not checked again: a stored request that is invalid can still be denied or failed.
  validateRequestConditions(conditionsOf(request), conditionsOf(old), errors);
  const [certificate, before] = [request.status?.certificate ?? '', old.status?.certificate ?? ''];
  if (certificate !== '' && certificate !== before) {
    const problem = certificateProblem(Buffer.from(certificate, 'base64').toString('latin1'));
    if (problem !== undefined) invalid(errors, 'status.certificate', '<certificate data>', problem);
  }
  const refuse = (why: string) => forbidden(errors, 'status.conditions', `updates may not ${why}`);
  for (const type of lasting) {
    if (ofType(request, type).length < ofType(old, type).length) refuse(`remove a condition of type "${type}"`);
  }
  for (const type of path === 'approval' ? [] : decisions) {
    const [now, then] = [ofType(request, type), ofType(old, type)];
    if (now.length > then.length) refuse(`add a condition of type "${type}"`);
    else if (now.length === then.length && !equalJson(now, then)) {
      refuse(
        `modify a condition of type "${type}"\n${unifiedDiff('certificates.v1.CertificateSigningRequestCondition', then, now)}`,
      );
    }
  }
  if (certificate === before) return;
  if (path !== 'status') forbidden(errors, 'status.certificate', 'updates may not set certificate content');
  else if (before !== '') {
    forbidden(errors, 'status.certificate', 'updates may not modify existing certificate content');
  }
}

type Rule = (request: CertificateSigningRequest, old: CertificateSigningRequest, errors: Errors) => void;
const ruleOf =
  (path: Path): Rule =>
  (request, old, errors) =>
    validateChange(path, request, old, errors);

export const validateRequestUpdate = ruleOf('main');
export const validateRequestApproval = ruleOf('approval');
export const validateRequestStatus = ruleOf('status');
