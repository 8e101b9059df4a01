// Whether this host can hold a copy of a replicated volume. The check loads no module.
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { release } from 'node:os';
import { basename } from 'node:path';
import { argv } from '../../../../lib/argv.ts';
import { isInstalled, programDirectories } from '../../../../lib/program-path.ts';
import { type ProgramError, runProgram } from '../../../../lib/run-program.ts';
import { drbdPrograms, findProgram, runTethered } from './programs.ts';
import { isModuleLoaded } from './status.ts';

export interface DrbdFacts {
  /** Of the loaded module, or else of the one that modprobe would load. */
  readonly version: string | undefined;
  /** The program that the loaded module runs at each event, if that program exists. */
  readonly helper: string | undefined;
  readonly missingPackages: readonly string[];
  readonly kernel: string;
  /** The text of /etc/os-release. */
  readonly osRelease: string;
}

/** By a word of `ID` or `ID_LIKE`. The first row that matches counts. */
const moduleRemedies: Readonly<Record<string, (kernel: string) => string>> = {
  ubuntu: (kernel) => `install linux-modules-extra-${kernel}`,
  rhel: () => 'install kmod-drbd84 from ELRepo',
  fedora: (kernel) => `install kernel-modules-${kernel}`,
  suse: () => 'install kernel-default in place of kernel-default-base',
};

/** Another helper could tell the kernel that a lost peer is fenced, and writes would go on without the arbiter. */
const harmlessHelpers = ['drbdadm', 'true'];

function moduleRemedy({ osRelease, kernel }: DrbdFacts): string {
  const ids = [...osRelease.matchAll(/^ID(?:_LIKE)?=(.*)/gm)].flatMap(([, value = '']) => value.split(/\W+/));
  const remedy = Object.entries(moduleRemedies).find(([id]) => ids.includes(id))?.[1];
  return remedy?.(kernel) ?? "boot a kernel with CONFIG_BLK_DEV_DRBD, such as the distribution's standard one";
}

function moduleProblem(facts: DrbdFacts): string | undefined {
  const { version, helper } = facts;
  if (version === undefined) return `the kernel has no drbd module: ${moduleRemedy(facts)}`;
  if (!version.startsWith('8.4.'))
    return `the drbd module is version ${version}, and only the kernel's own 8.4 works: uninstall that module, or use another node`;
  if (helper === undefined || harmlessHelpers.includes(basename(helper))) return undefined;
  return `the drbd module runs the unknown helper ${helper}: set its parameter usermode_helper to /sbin/drbdadm`;
}

export function drbdProblem(facts: DrbdFacts): string | undefined {
  const { missingPackages } = facts;
  const programs = missingPackages.length > 0 && `programs are missing: install ${missingPackages.join(' and ')}`;
  return [moduleProblem(facts), programs].filter(Boolean).join('; ') || undefined;
}

const textOf = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');

/**
 * Reads the module's release from /proc/drbd, or from the output of modinfo. In its compatibility mode, DRBD 9 gives its
 * version as 8.4.11, but has none of the internals of 8.4 on which the arbiter relies. It names its real release after
 * `core:`, and in the module's description.
 */
export const releaseIn = (text: string): string | undefined =>
  (/^version:.* core: (\S+)/.exec(text) ??
    /^description:.* v(\d\S*)/m.exec(text) ??
    /^version: +(\S+)/m.exec(text))?.[1];

let installed: { readonly indexedAt: number | undefined; readonly version: string | undefined } | undefined;

/** Runs modinfo again only after depmod has run, as it does for each package of modules. */
async function installedVersion(): Promise<string | undefined> {
  const indexedAt = (await stat(`/lib/modules/${release()}/modules.dep`).catch(() => undefined))?.ctimeMs;
  if (installed !== undefined && installed.indexedAt === indexedAt) return installed.version;
  if (!isInstalled('modinfo')) return undefined;
  try {
    const options = { env: { PATH: programDirectories().join(':') }, timeoutMs: 5000 };
    installed = { indexedAt, version: releaseIn((await runProgram('modinfo', argv`drbd`, options)).stdout) };
  } catch (error) {
    // A run that gave no answer is repeated.
    if ((error as ProgramError).exitCode !== undefined) installed = { indexedAt, version: undefined };
  }
  return installed?.version;
}

async function readFacts(): Promise<DrbdFacts> {
  const helper = (await textOf('/sys/module/drbd/parameters/usermode_helper')).trim();
  return {
    version: releaseIn(await textOf('/proc/drbd')) ?? (await installedVersion()),
    helper: existsSync(helper) ? helper : undefined,
    missingPackages: [
      ...(drbdPrograms.every(findProgram) ? [] : ['drbd-utils']),
      ...(isInstalled('mkfs.xfs') ? [] : ['xfsprogs']),
      ...(isInstalled('chattr') ? [] : ['e2fsprogs']),
    ],
    kernel: release(),
    osRelease: await textOf('/etc/os-release'),
  };
}

/** What this host lacks, and how to install it. Undefined if it can hold a copy. */
export const whyHostHoldsNoCopy = async (): Promise<string | undefined> => drbdProblem(await readFacts());

async function requireModule(): Promise<void> {
  const problem = moduleProblem(await readFacts());
  if (problem !== undefined) throw new Error(problem);
}

export async function loadModule(signal?: AbortSignal): Promise<void> {
  await requireModule();
  if (isModuleLoaded()) return;
  // minor_count limits no devices. The module sets 1 MiB of memory aside for each, and 32 MiB by default.
  await runTethered('modprobe', argv`drbd minor_count=8`, signal);
  await requireModule();
}
