import { bundlePrefixOf, readCertificate } from '../../../apimachinery/certificate.ts';
import { asPrefix, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import { type PemBlock, pemBlocks } from '../../../apimachinery/pem.ts';
import type { ClusterTrustBundle } from '../../../apimachinery/types/certificates-v1.ts';
import type { ClusterTrustBundleProjection } from '../../../apimachinery/types/core-v1.ts';
import { type Errors, immutableMessage, invalid, invalidAll, required, tooLong } from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { validateSignerName } from './signer-name.ts';

const mostBundleBytes = 1024 * 1024;

/** Only who may attest for a signer can take a name with its prefix, so a pod can trust a bundle by its name. */
function nameErrors(name: string, signerName: string): readonly string[] {
  if (signerName === '') {
    if (name.includes(':')) return ['ClusterTrustBundle without signer name must not have ":" in its name'];
    return dns1123Subdomain(name);
  }
  const prefix = bundlePrefixOf(signerName);
  if (name.startsWith(prefix)) return dns1123Subdomain(name.slice(prefix.length));
  return [`ClusterTrustBundle for signerName ${signerName} must be named with prefix ${prefix}`];
}

function anchorProblem({ type, hasHeaders, der }: PemBlock): string | undefined {
  if (type !== 'CERTIFICATE') return `has bad block type: ${type}`;
  if (hasHeaders) return 'has PEM block headers';
  const certificate = readCertificate(der);
  if (certificate === undefined) return 'does not parse as X.509';
  return certificate.isCa ? undefined : 'does not have the CA bit set';
}

function bundleProblems(text: string): string[] {
  const blocks = pemBlocks(text);
  if (blocks.length === 0) return ['at least one trust anchor must be provided'];
  const problems = blocks.map(anchorProblem).flatMap((problem, index) => (problem ? `entry ${index} ${problem}` : []));
  if (problems.length > 0) return problems;

  const places = Map.groupBy(blocks.keys(), (index) => blocks[index]!.der.toString('base64'));
  return [...places.values()]
    .filter((indices) => indices.length > 1)
    .map((indices) => `duplicate trust anchor (indices [${indices.join(' ')}])`);
}

function validateAnchors(text: string, errors: Errors): void {
  if (Buffer.byteLength(text) > mostBundleBytes) tooLong(errors, 'spec.trustBundle', mostBundleBytes);
  else invalidAll(errors, 'spec.trustBundle', '<value omitted>', bundleProblems(text));
}

function validateNames({ metadata: { name, generateName }, spec }: ClusterTrustBundle, errors: Errors): void {
  const check = (text: string) => nameErrors(text, spec?.signerName ?? '');
  if (generateName) invalidAll(errors, 'metadata.generateName', generateName, asPrefix(check)(generateName));
  if (name) invalidAll(errors, 'metadata.name', name, check(name));
  if (spec?.signerName) validateSignerName(spec.signerName, 'spec.signerName', errors);
}

export function validateTrustBundle(bundle: ClusterTrustBundle, errors: Errors): void {
  validateNames(bundle, errors);
  validateAnchors(bundle.spec?.trustBundle ?? '', errors);
}

export function validateTrustBundleUpdate(bundle: ClusterTrustBundle, old: ClusterTrustBundle, errors: Errors): void {
  const { signerName = '', trustBundle = '' } = bundle.spec ?? {};
  validateNames(bundle, errors);
  if (trustBundle !== old.spec.trustBundle) validateAnchors(trustBundle, errors);
  if (signerName !== (old.spec.signerName ?? '')) invalid(errors, 'spec.signerName', signerName, immutableMessage);
}

/** Validates how a pod's projection selects its bundles. */
export function validateBundleSelection(projection: ClusterTrustBundleProjection, at: string, errors: Errors): void {
  const { name, signerName, labelSelector } = projection;
  if (name !== undefined && signerName !== undefined) {
    invalid(errors, at, projection, 'only one of name and signerName may be used');
  } else if (name !== undefined) {
    if (name === '') required(errors, `${at}.name`, 'must be a valid object name');
    const signerInName = name.split(':').slice(0, -1).join('/');
    const problems = nameErrors(name, signerInName).map((problem) => `not a valid clustertrustbundlename: ${problem}`);
    invalidAll(errors, `${at}.name`, name, problems);
    if (labelSelector !== undefined) {
      invalid(errors, `${at}.labelSelector`, labelSelector, 'labelSelector must be unset if name is specified');
    }
  } else if (signerName !== undefined) {
    if (signerName === '') required(errors, `${at}.signerName`, 'must be a valid signer name');
    validateSignerName(signerName, `${at}.signerName`, errors);
    validateLabelSelector(labelSelector, `${at}.labelSelector`, errors);
  } else required(errors, at, 'either name or signerName must be specified');
}
