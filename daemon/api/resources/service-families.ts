import type { Service } from '../../apimachinery/types/core-v1.ts';
import { isIpv6 } from '../../lib/ip.ts';
import { type Errors, invalid } from '../validation/field-error.ts';

export type IpFamily = 'IPv4' | 'IPv6';

const other = { IPv4: 'IPv6', IPv6: 'IPv4' } as const;

/**
 * Settles, in place, which IP families a service has: those it names, those of its addresses, or those of the cluster
 * (`configured`, the default first), as many as its policy asks for. What it names must have passed validation. `old`: what it replaces.
 */
export function chooseFamilies(
  { spec }: Service,
  old: Service | undefined,
  configured: readonly IpFamily[],
  errors: Errors,
): void {
  // A headless service without a selector has endpoints of its author: those may be of families the cluster lacks.
  const isFree = spec.clusterIP === 'None' && Object.keys(spec.selector ?? {}).length === 0;
  spec.ipFamilyPolicy ??= isFree ? 'RequireDualStack' : 'SingleStack';
  const isSingle = spec.ipFamilyPolicy === 'SingleStack';
  const policyField = 'spec.ipFamilyPolicy';
  for (const [list, what] of [
    [spec.clusterIPs, 'cluster IPs'],
    [spec.ipFamilies, 'IP families'],
  ] as const) {
    if (!isSingle || (list?.length ?? 0) < 2) continue;
    const detail = `must be 'RequireDualStack' or 'PreferDualStack' when multiple ${what} are specified`;
    invalid(errors, policyField, spec.ipFamilyPolicy, detail);
  }
  for (const [list, what] of [
    ['clusterIPs', 'cluster IP'],
    ['ipFamilies', 'IP family'],
  ] as const) {
    if (isSingle || spec[list]?.length !== 1 || old?.spec[list]?.length !== 2) continue;
    invalid(errors, policyField, spec.ipFamilyPolicy, `must be 'SingleStack' to release the secondary ${what}`);
  }
  const chosen = [...((spec.ipFamilies ?? []) as IpFamily[])];
  for (const [index, ip] of (spec.clusterIPs ?? []).entries()) {
    if (ip === 'None' || index < chosen.length) continue;
    const family = isIpv6(ip) ? 'IPv6' : 'IPv4';
    if (configured.includes(family)) chosen.push(family);
    else invalid(errors, `spec.clusterIPs[${index}]`, spec.clusterIPs, `${family} is not configured on this cluster`);
  }
  if (errors.length > 0) return;
  if (!isFree) {
    if (spec.ipFamilyPolicy === 'RequireDualStack' && configured.length < 2) {
      invalid(errors, policyField, spec.ipFamilyPolicy, 'this cluster is not configured for dual-stack services');
    }
    for (const [index, family] of chosen.entries()) {
      if (configured.includes(family)) continue;
      invalid(errors, `spec.ipFamilies[${index}]`, family, 'not configured on this cluster');
    }
    if (errors.length > 0) return;
  }
  if (chosen.length === 0) chosen.push(configured[0] ?? 'IPv4');
  if (chosen.length === 1 && !isSingle && (isFree || configured.length === 2)) chosen.push(other[chosen[0]!]);
  spec.ipFamilies = chosen;
}
