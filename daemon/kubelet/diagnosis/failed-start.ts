// Why a container could not be created or started, or ended at once. The runtime's message is not read: each has its own words.
//
// The diagnosis becomes a condition of the pod, because events expire and are throttled.
import { existsSync } from 'node:fs';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { isForeign, otherPlatform } from '../images/image-advice.ts';
import { architecture } from '../node/host-facts.ts';
import type { ContainerConfig, ImageConfig } from '../runtime/runtime.ts';
import { ContainerFiles, isDirectory, type OpenFiles } from './container-files.ts';
import { hasEmulator } from './executable-format.ts';
import { type Inspection, mayExecute, modeOf, specOfMount, type User } from './inspection.ts';
import { tinyMemoryLimit } from './memory-limit.ts';
import {
  applyMounts,
  diagnoseMountPoints,
  diagnoseMountTypes,
  diagnoseSubPaths,
  hiddenByMount,
  missingSubPath,
} from './mounts.ts';
import { diagnoseProgram, type Program, usualPath } from './program.ts';
import { programsOf, scriptIndex } from './shell-script.ts';

export interface FailedStart {
  readonly pod: Pod;
  readonly container: Container;
  readonly config: ContainerConfig;
  /** Undefined if the runtime has refused the container. */
  readonly exitCode: number | undefined;
  /** Undefined if the runtime does not say. */
  readonly imageConfig: ImageConfig | undefined;
  /** The image's directories, the top first; none if the runtime does not show them. */
  readonly layers: readonly string[];
  /** Where a volume of the pod is on the host. */
  volumePath(name: string): string | undefined;
}

const maxAccountBytes = 64 * 1024;
const maxArguments = 20;
/** The exit codes with which runtimes and shells report a failed execve. */
const execFailureCodes = [1, 126, 127, 128, 255];
const sigkillExitCode = 137;

/** The command line, with the origin of each word. Undefined if it depends on an image's config that is not known. */
function commandLine({ container, config, imageConfig }: FailedStart): Program[] | undefined {
  const ofSpec = (field: 'command' | 'args'): Program[] =>
    config[field].map((word, at) => ({ word, written: container[field]?.[at] ?? word, field }));
  const ofImage = (words: readonly string[]): Program[] =>
    words.map((word) => ({ word, written: word, field: 'image' }));
  if (config.command.length > 0) return [...ofSpec('command'), ...ofSpec('args')];
  if (imageConfig === undefined) return undefined;
  return [...ofImage(imageConfig.entrypoint), ...(config.args.length > 0 ? ofSpec('args') : ofImage(imageConfig.cmd))];
}

/** The rows of /etc/passwd or /etc/group. Undefined if they cannot be seen. */
async function accounts(image: ContainerFiles, path: string): Promise<string[][] | undefined> {
  const found = await image.lookUp(path);
  if (found.kind !== 'found') return found.kind === 'missing' ? [] : undefined;
  if (found.entry.status!.size > maxAccountBytes) return undefined;
  const text = (await image.read(found.entry, found.entry.status!.size)).toString();
  return text.split('\n').map((line) => line.split(':'));
}

/** `missing`: the image names a user that it does not have. */
async function userOf({ pod, config }: FailedStart, image: ContainerFiles): Promise<User | 'missing' | undefined> {
  const { runAsUser, runAsUsername = '', runAsGroup, supplementalGroups = [] } = config.linux?.securityContext ?? {};
  if (runAsUsername === '' && !runAsUser?.value) return { uid: 0, groups: [] };
  const users = await accounts(image, '/etc/passwd');
  const row = users?.find(([name, , id]) => (runAsUser ? id === String(runAsUser.value) : name === runAsUsername));
  if (users !== undefined && row === undefined && runAsUser === undefined) return 'missing';
  const groups = await accounts(image, '/etc/group');
  if (users === undefined || groups === undefined || pod.spec.hostUsers === false) return undefined;
  const memberships = groups.filter(([, , , members]) => row && members?.split(',').includes(row[0]!));
  const ids = [runAsGroup?.value ?? row?.[3] ?? 0, ...supplementalGroups, ...memberships.map(([, , id]) => id)];
  return { uid: Number(runAsUser?.value ?? row?.[2]), groups: ids.map(Number) };
}

const unknownUser = ({ config }: FailedStart): Diagnosis => ({
  reason: 'UnknownUser',
  field: 'image',
  finding: `the image runs as user ${config.linux?.securityContext?.runAsUsername}, who is not in its /etc/passwd`,
  remedy: 'set securityContext.runAsUser to a number, or add the user to the image',
});

function missingSeccompProfile({ container, config }: FailedStart): Diagnosis | undefined {
  const file = config.linux?.securityContext?.seccomp?.localhostRef;
  if (!file || existsSync(file)) return undefined;
  return {
    reason: 'SeccompProfileNotFound',
    field: `${container.securityContext?.seccompProfile ? '' : 'spec.'}securityContext.seccompProfile.localhostProfile`,
    finding: `the node has no seccomp profile ${file}`,
    remedy: 'install the profile on each node, or use the type RuntimeDefault',
  };
}

const noCommand: Diagnosis = {
  reason: 'NoCommand',
  field: 'command',
  finding: 'the image has no entrypoint or default command, and the container sets none',
  remedy: 'set command',
};

/** The runtime makes a working directory that is missing. */
async function badWorkingDir(inspection: Inspection): Promise<Diagnosis | undefined> {
  const { files, cwd, user, container } = inspection;
  const found = await files.lookUp(cwd);
  if (found.kind === 'unknown') return undefined;
  const entry = found.kind === 'found' ? found.entry : found.at;
  const volume = entry.mount?.readonly ? specOfMount(inspection, entry.mount)?.volume.name : undefined;
  const invalid = (problem: string): Diagnosis => ({
    reason: 'InvalidWorkingDir',
    field: container.workingDir ? 'workingDir' : 'image',
    finding: `the working directory ${cwd} ${problem}`,
    remedy: "set workingDir to a directory that the container's user may enter",
  });
  if (!cwd.startsWith('/')) return invalid('is not an absolute path');
  if (!isDirectory(entry)) return invalid(found.kind === 'found' ? 'is a file' : `lies below the file ${entry.path}`);
  if (found.kind === 'missing' && volume !== undefined) return invalid(`is not in the read-only volume ${volume}`);
  if (!mayExecute(entry, user)) return invalid(`is closed to user ${user?.uid}: it has the mode ${modeOf(entry)}`);
  return undefined;
}

async function foreignImage({ imageConfig }: FailedStart): Promise<Diagnosis | undefined> {
  if (!isForeign(imageConfig?.architecture) || (await hasEmulator())) return undefined;
  const finding = `the image is for ${imageConfig?.architecture}, and this node is ${architecture()}`;
  return { reason: 'WrongArchitecture', field: 'image', finding, remedy: otherPlatform };
}

/** A shell ends with 127 for a program that it does not find, and with 126 for one that it cannot run. */
async function programOfScript(line: readonly Program[], exitCode: number | undefined, inspection: Inspection) {
  const script = line[scriptIndex(line.map(({ word }) => word)) ?? -1];
  if (script === undefined || (exitCode !== 126 && exitCode !== 127)) return undefined;
  for (const word of programsOf(script.word).filter((one) => script.written.includes(one))) {
    const found = await diagnoseProgram({ word, written: word, field: script.field, isRunByShell: true }, inspection);
    if (found !== undefined && (found.reason === 'CommandNotFound') !== (exitCode === 126)) return found;
    if (
      found?.reason === 'HiddenByMount' ||
      found?.reason === 'InterpreterNotFound' ||
      found?.reason === 'WindowsLineEnds'
    )
      return found;
  }
  return undefined;
}

/** A file that the command line names, such as an interpreter's script, and that a mount has taken away. */
async function lostArgument(line: readonly Program[], inspection: Inspection): Promise<Diagnosis | undefined> {
  const words = line.slice(1).flatMap(({ word, written }) => (word === written ? word.replace(/^-[\w-]+=/, '') : []));
  for (const path of words.filter((word) => /^[\w./][\w./+-]*$/.test(word)).slice(0, maxArguments)) {
    const found = await inspection.files.lookUp(path, inspection.cwd);
    const isFileName = found.kind === 'found' && /\.\w+$/.test(path);
    const lost = await (isFileName ? missingSubPath(found.entry, inspection) : hiddenByMount(path, inspection));
    if (lost !== undefined) return lost;
  }
  return undefined;
}

/** Returns the diagnosis, if there is one, and whether it rests on the content of a volume. */
export async function diagnoseStart(
  start: FailedStart,
  open: OpenFiles,
): Promise<{ diagnosis: Diagnosis | undefined; readVolume: boolean }> {
  const { pod, container, config, exitCode, imageConfig } = start;
  const image = await ContainerFiles.ofImage(open, start.layers);
  const user = await userOf(start, image);
  if (user === 'missing') return { diagnosis: unknownUser(start), readVolume: false };
  const { files, steps } = await applyMounts(image, config.mounts);
  const path = config.envs.find(({ key }) => key === 'PATH')?.value.toString();
  const inspection: Inspection = {
    pod,
    container,
    files,
    image,
    // Some runtimes run a program that only root may run, so a run that has ended may have been such a one's.
    user: exitCode === undefined || exitCode === 126 ? user : undefined,
    mounts: config.mounts,
    cwd: config.workingDir || imageConfig?.workingDir || '/',
    path: path ?? imageConfig?.path ?? usualPath,
    isPathSecret: path !== container.env?.findLast(({ name }) => name === 'PATH')?.value,
    async namesInVolume(name) {
      const hostPath = start.volumePath(name) ?? '';
      const { source } = await image.withMount({ containerPath: '/', hostPath, readonly: true });
      return image.list(source);
    },
  };
  const line = commandLine(start);
  const [program] = line ?? [];
  const isRefused = exitCode === undefined;
  const mayNotHaveRun = isRefused || execFailureCodes.includes(exitCode);
  const checks = [
    () => isRefused && line?.length === 0 && noCommand,
    () => isRefused && missingSeccompProfile(start),
    () => isRefused && diagnoseMountTypes(steps, inspection),
    () => isRefused && badWorkingDir(inspection),
    () => mayNotHaveRun && program && diagnoseProgram(program, inspection),
    () => mayNotHaveRun && !image.seesImage && foreignImage(start),
    () => (isRefused || exitCode === sigkillExitCode) && tinyMemoryLimit(pod, container),
    // Late, because crun makes such mount points.
    () => isRefused && diagnoseMountPoints(steps, inspection),
    () => isRefused && diagnoseSubPaths(steps, inspection),
    () => line && programOfScript(line, exitCode, inspection),
    () => !isRefused && line && lostArgument(line, inspection),
  ];
  let diagnosis: Diagnosis | undefined;
  for (const check of checks) diagnosis ??= (await check()) || undefined;
  return { diagnosis, readVolume: files.usage.readVolume };
}
