// Since Ubuntu 25.10, a process that `kubectl exec`, a probe or a hook starts has the label `<profile>//&unconfined`.
// containerd's default profile takes it for a stranger, so it can signal nothing, and PostgreSQL hangs. containerd keeps
// a profile of that name if one is loaded. This one has the same limits, and knows the stacked label.
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { argv } from '../../lib/argv.ts';
import { ifMissing } from '../../lib/errors.ts';
import { runProgram } from '../../lib/run-program.ts';

const name = 'cri-containerd.apparmor.d';
export const appArmorParser = '/sbin/apparmor_parser';

/** A denial beats every permission, so an exception is written as all the ways to differ from it. */
const allBut = (start: string, rest: string): string[] =>
  [...rest].map((character, index) => `${start}${rest.slice(0, index)}[^${character}]**`);

const deniedPaths: Readonly<Record<string, readonly string[]>> = {
  // Containers write only to their processes' directories and their shared memory's sysctls.
  w: ['/proc/*', '/proc/[^1-9s]**', ...allBut('/proc/s', 'ys/kernel/shm')],
  wklx: allBut('/sys/', 'fs/cgroup'),
  rwklx: [
    ...['/proc/kcore', '/proc/sysrq-trigger'],
    ...['/sys/firmware/**', '/sys/kernel/security/**', '/sys/devices/virtual/powercap/**'],
  ],
};

export function defaultProfile(): string {
  const rules = [
    ...['capability', 'file', 'network', 'unix', 'umount', 'deny mount'],
    ...['unconfined', 'runc', 'crun'].map((peer) => `signal (receive) peer=${peer}`),
    ...[name, `${name}//&unconfined`].flatMap((peer) => [`signal peer="${peer}"`, `ptrace peer="${peer}"`]),
    ...Object.entries(deniedPaths).flatMap(([access, paths]) => paths.map((path) => `deny ${path} ${access}`)),
  ];
  return `abi <abi/3.0>,
include <tunables/global>
profile ${name} flags=(attach_disconnected,mediate_deleted) {
  include <abstractions/base>
${rules.map((rule) => `  ${rule},\n`).join('')}}
`;
}

/** Does nothing on a host that does not stack labels. Running containers get the new rules too. */
export async function loadProfileForStackedLabels(): Promise<void> {
  const setting = '/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined';
  const stacksLabels = (await readFile(setting, 'utf8').catch(ifMissing(''))).trim() === '1';
  if (!stacksLabels || !existsSync(appArmorParser)) return;

  await runProgram(appArmorParser, argv`--replace --skip-cache`, { input: defaultProfile() });
}
