// What a host with SELinux needs before balsad's containerd can confine pods.
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { argv } from '../../lib/argv.ts';
import { runProgram } from '../../lib/run-program.ts';
import { findShippedCrun } from '../runtime/containerd/shipped-crun.ts';

const selinuxFs = '/sys/fs/selinux';

export const hostHasSeLinux = (): boolean => existsSync(join(selinuxFs, 'enforce'));

/** The policies that let a service start containers. The kernel lists their booleans while they are loaded. */
const containerPolicies: readonly { boolean: string; runtimeType?: string }[] = [
  // The package container-selinux, of RHEL, Fedora and SUSE.
  { boolean: 'container_connect_any', runtimeType: 'container_runtime_exec_t' },
  // deploy/balsa-containers.cil, for Debian's policy.
  { boolean: 'balsa_start_containers' },
];

const loadedPolicy = () => containerPolicies.find(({ boolean }) => existsSync(join(selinuxFs, 'booleans', boolean)));

export const hasContainerPolicy = (): boolean => loadedPolicy() !== undefined;

const isDebian = (): boolean => existsSync('/etc/debian_version');

/** Without our module, Debian's policy keeps balsad from telling systemd that it has started. */
export const policyBlocksService = (): boolean =>
  hostHasSeLinux() && readFileSync(join(selinuxFs, 'enforce'), 'utf8') === '1' && isDebian() && !hasContainerPolicy();

export const containerPolicyCommand = (): string =>
  isDebian() ? 'semodule -i /opt/balsa/current/app/balsa-containers.cil' : 'dnf install container-selinux';

/**
 * Makes the archive's containerd, and so its shims and runtimes, run in the policy's domain for container runtimes.
 * An upgrade or a relabelling of the host resets the label. A containerd of the host has its package's.
 */
export async function labelShippedContainerd(): Promise<void> {
  const [type, crun] = [loadedPolicy()?.runtimeType, findShippedCrun()];
  if (type === undefined || crun === undefined) return;

  await runProgram('chcon', argv`--type ${type} ${realpathSync(join(crun, '../../bin/containerd'))}`);
}
