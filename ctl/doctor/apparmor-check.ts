import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { appArmorParser } from '../../daemon/kubelet/security-modules/apparmor-profile.ts';
import { ifMissing } from '../../daemon/lib/errors.ts';
import type { Finding } from './finding.ts';

/** containerd confines no container if it cannot load a profile, and does not say so. */
export async function examineAppArmor(
  setting = '/sys/module/apparmor/parameters/enabled',
  parser = appArmorParser,
): Promise<Finding[]> {
  const isEnabled = (await readFile(setting, 'utf8').catch(ifMissing(''))).startsWith('Y');
  if (!isEnabled || existsSync(parser)) return [];

  const found = `pods are not confined, because the kernel has AppArmor and ${parser} is missing`;
  const advice = 'install apparmor with your package manager, and reboot';
  return [{ check: 'AppArmor', verdict: 'warning', found, advice }];
}
