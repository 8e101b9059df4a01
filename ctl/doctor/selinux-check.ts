import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Config, ConfigError, loadConfig } from '../../daemon/config/config.ts';
import { usesOwnContainerd } from '../../daemon/config/runtime-options.ts';
import {
  containerPolicyCommand,
  hasContainerPolicy,
  hostHasSeLinux,
} from '../../daemon/kubelet/security-modules/selinux-host.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';
import type { Finding } from './finding.ts';

const check = 'SELinux';

const runsOwnPods = (config: Config): boolean => config.role.includes('agent') && usesOwnContainerd(config);

/**
 * An upgrade must not confine pods that may use the host's files, so only a new node gets `--selinux` unasked.
 * A k3s configuration keeps k3s's default.
 */
export const isConfinedByDefault = (config: Config): boolean =>
  hasContainerPolicy() &&
  runsOwnPods(config) &&
  config.sources?.['selinux'] === undefined &&
  config.k3s === undefined &&
  !existsSync(join(config.dataDir, 'containerd'));

export function judgeSeLinux(hasPolicy: boolean, isConfined: boolean): Finding {
  if (hasPolicy && isConfined) return { check, verdict: 'ok', found: 'pods are confined', advice: '' };

  const commands = [...(hasPolicy ? [] : [containerPolicyCommand()]), 'balsactl install --selinux'];
  return {
    check,
    verdict: 'warning',
    found: `pods are not confined, because ${hasPolicy ? '--selinux is off' : 'the policy has no rules for containers'}`,
    advice: `to confine new pods, run: ${commands.join(' && ')}`,
  };
}

/** The check of the options reports invalid ones. */
function validConfig(options: Record<string, string>): Config | undefined {
  try {
    return loadConfig({}, options);
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

/** Returns nothing on a host without SELinux. */
export function examineSeLinux(): Finding[] {
  // The service's options are closed to other users.
  if (!hostHasSeLinux() || process.getuid?.() !== 0) return [];

  const config = validConfig(readOptions(serviceOptionsFile));
  if (config === undefined || !runsOwnPods(config)) return [];
  return [judgeSeLinux(hasContainerPolicy(), config.selinux || isConfinedByDefault(config))];
}
