import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { dottedSysctl } from '../container/sandbox-config.ts';
import { suggestion } from '../diagnosis/diagnosed-error.ts';
import { type Refusal, rejected } from './admission.ts';

/** Kernel settings that a pod may change without harm to others: each network or IPC namespace has its own. */
const safe = [
  'kernel.shm_rmid_forced',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.ip_local_reserved_ports',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ping_group_range',
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_intvl',
  'net.ipv4.tcp_keepalive_probes',
  'net.ipv4.tcp_keepalive_time',
  'net.ipv4.tcp_notsent_lowat',
  'net.ipv4.tcp_rmem',
  'net.ipv4.tcp_slow_start_after_idle',
  'net.ipv4.tcp_syncookies',
  'net.ipv4.tcp_wmem',
];

/** The namespaces that have sysctls of their own. A rule such as `kernel.*` also matches others, which are the whole node's. */
const namespaces: readonly { name: string; pattern: RegExp; isHosts(spec: Pod['spec']): boolean }[] = [
  { name: 'IPC', pattern: /^(kernel\.(shm|msg|sem)|fs\.mqueue\.)/, isHosts: ({ hostIPC }) => hostIPC === true },
  { name: 'Net', pattern: /^net\./, isHosts: ({ hostNetwork }) => hostNetwork === true },
  { name: 'UTS', pattern: /^kernel\.domainname$/, isHosts: ({ hostNetwork }) => hostNetwork === true },
  { name: 'User', pattern: /^user\./, isHosts: ({ hostUsers }) => hostUsers !== false },
];

/** Those of the node's `--default-pod-sysctls` that the pod has for itself. The others would change the host. */
export function defaultSysctlsFor({ spec }: Pod, defaults: Readonly<Record<string, string>>): Record<string, string> {
  const isOwn = (name: string): boolean =>
    namespaces.some(({ pattern, isHosts }) => pattern.test(name) && !isHosts(spec));
  const dotted = Object.entries(defaults).map(([name, value]) => [dottedSysctl(name), value] as const);
  return Object.fromEntries(dotted.filter(([name]) => isOwn(name)));
}

/** Why a pod may not have the kernel settings that it asks for. `allowed`: more than the safe ones, such as `net.core.*`. */
export function forbiddenSysctl({ spec }: Pod, allowed: readonly string[]): Refusal | undefined {
  const rules = [...safe, ...allowed];
  const isAllowed = (name: string): boolean =>
    rules.some((rule) => (rule.endsWith('*') ? name.startsWith(rule.slice(0, -1)) : name === rule));
  const names = (spec.securityContext?.sysctls ?? []).map(({ name }) => dottedSysctl(name));
  for (const [index, name] of names.entries()) {
    const refusal = (why: string, finding: string, remedy: string): Refusal => ({
      reason: 'SysctlForbidden',
      message: `forbidden sysctl: ${JSON.stringify(name)} ${why}`,
      diagnosis: rejected(`spec.securityContext.sysctls[${index}].name`, finding, remedy),
    });
    if (!isAllowed(name))
      return refusal(
        'not allowlisted',
        `the node does not allow the sysctl ${name}${suggestion(name, rules)}`,
        "remove the sysctl, or add it to the node's --allowed-unsafe-sysctls",
      );
    const namespace = namespaces.find(({ pattern }) => pattern.test(name));
    const remedy = 'remove the sysctl, and set it on the host';
    if (namespace === undefined)
      return refusal('is not known to be namespaced', `the sysctl ${name} would apply to the whole node`, remedy);
    if (namespace.isHosts(spec))
      return refusal(`not allowed with host ${namespace.name} enabled`, `the pod shares ${name} with the node`, remedy);
  }
  return undefined;
}
