import { constants } from 'node:fs';
import { open, readFile, readlink, realpath, rm, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  UpgradeStep_Action as Action,
  NodeRelease,
  type UpgradeAttempt,
  UpgradeStep,
} from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Config } from '../config/options.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage, ifMissing } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import { ProgramError, runProgram } from '../lib/run-program.ts';
import { version } from '../lib/version.ts';
import { type AdministratorRoute, administratorRoute } from '../rpc/administrator-route.ts';

/** Where this balsad is installed. */
export interface Installation {
  /** The real path of the release that runs; undefined unless it came from an archive. */
  readonly release: string | undefined;
  readonly unitDirectory: string;
  readonly env: NodeJS.ProcessEnv;
}

export interface NodeUpgraderOptions {
  readonly config: Pick<Config, 'nodeName' | 'remoteUpgrade'>;
  readonly components: () => readonly ComponentStatus[];
  readonly logger: Logger;
}

/** Unpacking takes minutes on an SD card. */
const slowStepTimeoutMs = 900_000;
export const stepTimeoutMs = ({ action }: UpgradeStep): number =>
  action === Action.DESCRIBE || action === Action.CONFIRM ? 10_000 : slowStepTimeoutMs;

/** Rows for a HelmChart, a manifest, an image archive or a backup. Like a failing pod, they say nothing about the node or its release. */
const workloadRow = /^(helm|manifests|kubelet|volume-backups)\//;

const ownInstallation = (): Installation => ({
  release: /^(.*\/release-\w{6})\/app\/balsad\.js$/.exec(fileURLToPath(import.meta.url))?.[1],
  unitDirectory: '/etc/systemd/system',
  env: process.env,
});

const textOf = async (file: string): Promise<string> => (await readFile(file, 'utf8').catch(ifMissing(''))).trim();
const stateFile = (release: string, name: string): string => join(dirname(release), '.upgrade', name);
const uploadFile = (release: string): string => join(dirname(release), '.unpack-upload');
const isCurrent = async (release: string): Promise<boolean> =>
  (await realpath(join(dirname(release), 'current'))) === release;
const notCurrent = 'another release is installed than the one that runs: run systemctl restart balsad there';

async function lastAttempt(release: string): Promise<UpgradeAttempt | undefined> {
  const phase = await readlink(stateFile(release, 'phase')).catch(ifMissing(''));
  if (phase === '') return undefined;
  return {
    phase,
    sha256: await textOf(stateFile(release, 'sha256')),
    reason: await textOf(stateFile(release, 'reason')),
  };
}

async function storeChunk(file: string, { offset, chunk }: UpgradeStep): Promise<void> {
  await using handle = await open(file, constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND, 0o600);
  try {
    if ((await handle.stat()).size < offset) throw new Error('another upgrade has interfered with the upload');
    await handle.truncate(Number(offset));
    await handle.appendFile(chunk);
  } catch (error) {
    await rm(file, { force: true });
    throw error;
  }
}

/** Takes the steps of `balsactl upgrade` on this node. Its state is on disk, where `deploy/archive/upgrade` acts on it. */
export class NodeUpgrader {
  readonly #options: NodeUpgraderOptions;
  readonly #installation: Installation;
  readonly #changes = new Mutex();
  #isService = false;

  constructor(options: NodeUpgraderOptions, installation = ownInstallation()) {
    this.#options = options;
    this.#installation = installation;
  }

  /** The caller has checked that an administrator asks. */
  async take(step: UpgradeStep): Promise<NodeRelease> {
    const { nodeName } = this.#options.config;
    if (step.node !== nodeName) throw apiError('BadRequest', `${nodeName} answers in place of ${step.node}`);
    const refusal = await this.#refusal();
    if (step.action === Action.DESCRIBE) return this.#describe(refusal);
    if (refusal !== '') throw apiError('BadRequest', refusal);
    if (!/^[0-9a-f]{64}$/.test(step.sha256)) throw apiError('BadRequest', 'sha256: expected 64 hexadecimal digits');
    try {
      await this.#changes.run(() => this.#change(this.#installation.release!, step));
    } catch (error) {
      const stderr = error instanceof ProgramError ? error.stderr.trim().slice(0, 500) : '';
      throw apiError('BadRequest', stderr || errorMessage(error));
    }
    return NodeRelease.create();
  }

  async #refusal(): Promise<string> {
    const { release, env } = this.#installation;
    if (!this.#options.config.remoteUpgrade) return 'it has opted out with --remote-upgrade=false';
    if (release === undefined) return 'it was not installed from an archive';
    // A node of `balsactl dev up --real` runs from the same files as the host's service.
    const query = ['show', '--property=MainPID', '--value', 'balsad.service'];
    this.#isService ||= Number((await runProgram('systemctl', query, { env })).stdout) === process.pid;
    return this.#isService ? '' : 'it does not run as balsad.service';
  }

  async #describe(refusal: string): Promise<NodeRelease> {
    const { release } = this.#installation;
    const problems = this.#options
      .components()
      // The release before may have had such a fault without seeing it, and would be rolled back to for nothing.
      .filter(({ isAdvisory }) => !isAdvisory)
      .filter(({ name, state }) => state !== 'running' && !workloadRow.test(name))
      .map(({ name, state, message }) => `${name} is ${state}${message && `: ${message}`}`);
    const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
    const described = NodeRelease.create({ version, architecture, refusal, problems });
    if (release === undefined || refusal !== '') return described;
    const { bfree, bsize } = await statfs(dirname(release), { bigint: true });
    return {
      ...described,
      problems: (await isCurrent(release)) ? problems : [...problems, notCurrent],
      sha256: await textOf(join(release, 'SHA256')),
      freeBytes: bfree * bsize,
      attempt: await lastAttempt(release),
    };
  }

  async #change(release: string, step: UpgradeStep): Promise<void> {
    const { action, sha256, timeoutSeconds } = step;
    const attempt = await lastAttempt(release);
    const phase = attempt?.sha256 === sha256 ? attempt.phase : undefined;
    switch (action) {
      case Action.UPLOAD:
        return storeChunk(uploadFile(release), step);
      case Action.UNPACK:
        if (phase === 'staged') return rm(uploadFile(release), { force: true });
        return this.#script(release, 'unpack', uploadFile(release), sha256);
      case Action.TRY:
        if (phase === undefined) throw new Error('this archive is not unpacked here: does another upgrade run?');
        if (phase !== 'staged') return;
        if (timeoutSeconds === 0) throw new Error('timeout_seconds: at least 1');
        if (!(await isCurrent(release))) throw new Error(notCurrent);
        this.#options.logger.info({ sha256 }, 'an administrator upgrades this node');
        return this.#script(release, 'arm', String(timeoutSeconds));
      case Action.CONFIRM:
        if (phase === undefined || (await textOf(join(release, 'SHA256'))) !== sha256)
          throw new Error('this archive is not the one that runs here');
        return writeFile(stateFile(release, 'confirmed'), '');
      default:
        throw new Error(`balsad ${version} does not know this step of an upgrade`);
    }
  }

  async #script(release: string, ...args: string[]): Promise<void> {
    const { unitDirectory, env } = this.#installation;
    const command = [join(release, 'libexec/upgrade'), dirname(release), unitDirectory, ...args];
    await runProgram('sh', command, { env, timeoutMs: slowStepTimeoutMs });
  }
}

/** Serves `POST /upgrade` on an agent's kubelet port. */
export const upgradeRoute = (upgrader: NodeUpgrader): AdministratorRoute =>
  administratorRoute('upgrade', async (body) =>
    NodeRelease.encode(await upgrader.take(UpgradeStep.decode(body))).finish(),
  );
