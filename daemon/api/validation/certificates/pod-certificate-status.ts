// A signer answers a PodCertificateRequest once. Kubelets rely on what is checked here: the chain is for the requested key,
// and the times in the status leave room for a renewal.
import { type Certificate, readCertificate } from '../../../apimachinery/certificate.ts';
import { readStubRequest } from '../../../apimachinery/certificate-request.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import { pemBlocks } from '../../../apimachinery/pem.ts';
import type { PodCertificateRequest } from '../../../apimachinery/types/certificates-v1.ts';
import type { Condition } from '../../../apimachinery/types/meta-v1.ts';
import { validateConditions } from '../conditions.ts';
import { type Errors, invalid, invalidUnshown, notSupported, required, tooLong } from '../field-error.ts';
import { leastLifetimeSeconds } from './pod-certificates.ts';

const answers = ['Issued', 'Denied', 'Failed'];
const chainField = 'status.certificateChain';
const mostChainBytes = 100 * 1024;
const mostSkewMs = 5 * 60_000;
const refreshMarginMs = 10 * 60_000;

function validateAnswers(conditions: readonly Condition[], errors: Errors): void {
  const first = conditions.findIndex(({ type }) => answers.includes(type));
  for (const [index, { type = '', status = '' }] of conditions.entries()) {
    const at = `status.conditions[${index}]`;
    if (!answers.includes(type)) {
      notSupported(errors, `${at}.type`, type, answers);
      continue;
    }
    if (index > first) {
      invalid(
        errors,
        `${at}.type`,
        type,
        'There may be at most one condition with type "Issued", "Denied", or "Failed"',
      );
    }
    if (status !== 'True') notSupported(errors, `${at}.status`, status, ['True']);
  }
  validateConditions(conditions, 'status.conditions', errors);
}

function validateNames({ names }: Certificate, errors: Errors): void {
  for (const { type, value } of names) {
    const refuse = (problem: string): void => invalid(errors, chainField, value, `leaf certificate${problem}`);
    if (type === 'email' && !/^[^\s@]+@[^\s@]+$/.test(value)) refuse(' should not contain invalid EmailAddress');
    if (type !== 'dns') continue;
    if (value === '') refuse(' should not contain empty DNSName');
    if (value.includes('..')) refuse("'s DNSName should not contain '..'");
    if (value.startsWith('.') || value.endsWith('.')) refuse("'s DNSName should not start or end with '.'");
  }
}

function isForRequestedKey({ x509 }: Certificate, { spec }: PodCertificateRequest): boolean {
  try {
    return x509.publicKey.equals(readStubRequest(spec.stubPKCS10Request).publicKey);
  } catch {
    // OpenSSL reads a certificate whose key it does not know, and fails only here.
    return false;
  }
}

/** Returns the leaf certificate, or what is wrong with the chain. */
function leafOf(request: PodCertificateRequest, chain: string): Certificate | string {
  const blocks = pemBlocks(chain);
  if (blocks.length === 0) return 'issued certificate chain must contain at least one certificate';
  if (blocks.some(({ type }) => type !== 'CERTIFICATE')) {
    return 'issued certificate chain must consist entirely of CERTIFICATE PEM blocks';
  }

  const [leaf, ...intermediates] = blocks.map(({ der }) => readCertificate(der));
  if (leaf === undefined) return 'leaf certificate does not parse as valid X.509';
  if (intermediates.includes(undefined)) return 'intermediate certificate does not parse as valid X.509';
  return isForRequestedKey(leaf, request) ? leaf : 'leaf certificate was not issued to the requested public key';
}

/** Reports only the first error. */
function validateTimes({ spec, status = {} }: PodCertificateRequest, { x509 }: Certificate, errors: Errors): void {
  const [from, to] = [x509.validFromDate.getTime(), x509.validToDate.getTime()];
  const refreshAt = Date.parse(status.beginRefreshAt ?? '');
  const refuse = (name: 'notBefore' | 'notAfter' | 'beginRefreshAt', rule: string): void =>
    invalid(errors, `status.${name}`, status[name], `must be ${rule}`);
  // Go shows a duration in nanoseconds.
  const refuseLifetime = (bound: string): void =>
    invalid(errors, chainField, (to - from) * 1e6, `leaf certificate lifetime must be ${bound}`);
  const { maxExpirationSeconds: mostSeconds = 0 } = spec;

  if (Date.parse(status.notBefore ?? '') !== from) {
    refuse('notBefore', 'set to the NotBefore time encoded in the leaf certificate');
  } else if (Math.abs(from - Date.now()) >= mostSkewMs) {
    refuse('notBefore', "set to within 5 minutes of kube-apiserver's current time");
  } else if (Date.parse(status.notAfter ?? '') !== to) {
    refuse('notAfter', 'set to the NotAfter time encoded in the leaf certificate');
  } else if (to - from < leastLifetimeSeconds * 1000) refuseLifetime('>= 1 hour');
  else if (to - from > mostSeconds * 1000) refuseLifetime(`<= spec.maxExpirationSeconds (${mostSeconds})`);
  else if (refreshAt < from + refreshMarginMs) refuse('beginRefreshAt', 'at least 10 minutes after status.notBefore');
  else if (refreshAt > to - refreshMarginMs) refuse('beginRefreshAt', 'at least 10 minutes before status.notAfter');
}

function validateIssued(request: PodCertificateRequest, errors: Errors): void {
  const { certificateChain = '', notBefore, notAfter, beginRefreshAt } = request.status ?? {};
  if (Buffer.byteLength(certificateChain) > mostChainBytes) {
    tooLong(errors, chainField, mostChainBytes);
    return;
  }
  const leaf = leafOf(request, certificateChain);
  if (typeof leaf === 'string') {
    invalid(errors, chainField, certificateChain, leaf);
    return;
  }

  validateNames(leaf, errors);
  const consistent = 'must be present and consistent with the issued certificate';
  if (!notBefore) required(errors, 'status.notBefore', consistent);
  if (!notAfter) required(errors, 'status.notAfter', consistent);
  if (!beginRefreshAt) {
    required(errors, 'status.beginRefreshAt', 'must be present and in the range [notbefore+10min, notafter-10min]');
  }
  if (errors.length === 0) validateTimes(request, leaf, errors);
}

export function validatePodCertificateStatus(
  request: PodCertificateRequest,
  old: PodCertificateRequest,
  errors: Errors,
): void {
  const { status = {} } = request;
  const { conditions = [], ...issued } = status;
  validateAnswers(conditions, errors);
  if (errors.length > 0 || equalJson(status, old.status ?? {})) return;

  const refuse = (why: string): void => invalidUnshown(errors, 'status', why);
  const answer = conditions[0]?.type;
  if (old.status?.conditions?.length) refuse('immutable after PodCertificateRequest is issued, denied, or failed');
  else if (answer === 'Issued') validateIssued(request, errors);
  else if (!Object.values(issued).some(Boolean)) return;
  else if (answer === undefined) refuse('status is immutable unless transitioning to "Issued", "Denied", or "Failed"');
  else refuse('non-condition status fields must be empty when denying or failing the PodCertificateRequest');
}
