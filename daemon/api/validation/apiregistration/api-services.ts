import {
  dns1035Label,
  dns1123Subdomain,
  pathSegment,
  portMessage,
  validPort,
} from '../../../apimachinery/name-syntax.ts';
import type { APIService } from '../../../apimachinery/types/apiregistration-v1.ts';
import { type Errors, invalid, invalidAll, required, validateChoice } from '../field-error.ts';

export function validateApiService({ metadata, spec }: APIService, errors: Errors): void {
  const group = spec?.group ?? '';
  const version = spec?.version ?? '';
  const expected = `${version}.${group}`;
  for (const field of ['generateName', 'name'] as const) {
    const name = metadata[field];
    if (!name || name === expected || pathSegment(name).length > 0) continue;
    invalid(errors, `metadata.${field}`, name, `must be \`spec.version+"."+spec.group\`: "${expected}"`);
  }
  if (group !== '') invalidAll(errors, 'spec.group', group, dns1123Subdomain(group));
  else if (version !== 'v1')
    required(errors, 'spec.group', 'only v1 may have an empty group and it better be legacy kube');
  invalidAll(errors, 'spec.version', version, dns1035Label(version));
  for (const [name, most] of [
    ['groupPriorityMinimum', 20_000],
    ['versionPriority', 1000],
  ] as const) {
    const priority = spec?.[name] ?? 0;
    if (priority <= 0 || priority > most)
      invalid(errors, `spec.${name}`, priority, `must be positive and less than ${most}`);
  }
  if (spec?.service === undefined) {
    if (spec?.caBundle)
      invalid(
        errors,
        'spec.caBundle',
        `${Buffer.byteLength(spec.caBundle, 'base64')} bytes`,
        'local APIServices may not have a caBundle',
      );
    if (spec?.insecureSkipTLSVerify)
      invalid(errors, 'spec.insecureSkipTLSVerify', true, 'local APIServices may not have insecureSkipTLSVerify');
  } else {
    const { port = 443 } = spec.service;
    if (!validPort(port)) invalid(errors, 'spec.service.port', port, `port is not valid: ${portMessage}`);
    if (!spec.service.namespace) required(errors, 'spec.service.namespace');
    if (!spec.service.name) required(errors, 'spec.service.name');
    if (spec.caBundle && spec.insecureSkipTLSVerify === true) {
      invalid(errors, 'spec.insecureSkipTLSVerify', true, 'may not be true if caBundle is present');
    }
  }
}

export function validateApiServiceStatus({ status }: APIService, _old: APIService, errors: Errors): void {
  for (const [index, condition] of (status?.conditions ?? []).entries())
    validateChoice(condition.status, ['True', 'False', 'Unknown'], `status.conditions[${index}].status`, errors);
}
