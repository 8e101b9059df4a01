import { dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import { type Errors, invalid, invalidAll, required, tooLong } from '../field-error.ts';

const mostDomainLength = 253;
/** A domain, a slash, and a path that has room for a namespace, a dot and an object's name. */
const mostLength = 571;

/** Only the first label that is wrong is reported. */
function validateLabelsOf(name: string, check: typeof dns1123Label, field: string, errors: Errors): void {
  const wrong = name.split('.').find((label) => check(label).length > 0);
  if (wrong === undefined) return;
  const problems = check(wrong).map((problem) => `validating label ${JSON.stringify(wrong)}: ${problem}`);
  invalidAll(errors, field, name, problems);
}

export function validateSignerName(signerName: string | undefined, field: string, errors: Errors): void {
  if (!signerName) {
    required(errors, field);
    return;
  }
  const [domain = '', path, ...more] = signerName.split('/');
  if (path === undefined || more.length > 0) {
    const message = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
    invalid(errors, field, signerName, message);
    return;
  }

  if (domain.length > mostDomainLength) tooLong(errors, field, mostDomainLength);
  validateLabelsOf(domain, dns1123Label, field, errors);
  if (!domain.includes('.')) {
    invalid(errors, field, domain, 'should be a domain with at least two segments separated by dots');
  }
  validateLabelsOf(path, dns1123Subdomain, field, errors);
  if (signerName.length > mostLength) tooLong(errors, field, mostLength);
}
