import { readFileSync, writeFileSync } from 'node:fs';
import { isIpv6 } from '../lib/ip.ts';

/** Values by their path below `/proc/sys`. */
export type Sysctls = Readonly<Record<string, string>>;

/** Kernel settings of this network namespace that pods with addresses of these CIDRs need. */
export function forwardingSysctls(podCidrs: readonly string[]): Sysctls {
  // IPv6 only where pods have it: forwarding changes how the host treats router advertisements.
  return Object.fromEntries(
    podCidrs.map((cidr) => [isIpv6(cidr) ? 'net/ipv6/conf/all/forwarding' : 'net/ipv4/ip_forward', '1']),
  );
}

/** Returns the paths of those that have another value. */
export function differingSysctls(sysctls: Sysctls): string[] {
  return Object.keys(sysctls).filter((name) => readFileSync(`/proc/sys/${name}`, 'utf8').trim() !== sysctls[name]);
}

/** Returns the names of those changed. */
export function applySysctls(sysctls: Sysctls): string[] {
  return differingSysctls(sysctls).map((name) => {
    writeFileSync(`/proc/sys/${name}`, sysctls[name]!);
    return name.replaceAll('/', '.');
  });
}
