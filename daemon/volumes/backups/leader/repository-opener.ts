// Finds out whether the repository opens, and creates it at a location that has never had one.

import { displayLocation, locationDigestOf, type Repository } from '../../../config/backup-config.ts';
import { failureOf, type Report } from '../../../lib/components/component.ts';
import { isResticError, ResticError } from '../restic/errors.ts';
import { type BackupState, changeState, deleteStateCommand, readState, withNewRun } from '../rules/backup-state.ts';
import type { BackupControllerOptions } from './backup-controller.ts';
import { Task } from './task.ts';

const limits = { timeoutMs: 120_000, retry: { initialMs: 2000, maxMs: 30_000 } };
/** After this time an attempt is reported as slow, because restic takes half a minute to give up, and a user may be waiting. */
const slowAfterMs = 10_000;

type Options = Pick<BackupControllerOptions, 'config' | 'actions' | 'client' | 'clock' | 'logger'>;

/** Balsa words two failures itself. Any other quotes restic, and so whatever the storage has answered. */
function reportOf(error: unknown): Report {
  if (isResticError(error, 'NoRepository') || isResticError(error, 'WrongPassword')) return error.message;
  const failure = isResticError(error, 'Unreachable') ? 'cannot be reached' : 'cannot be opened';
  return failureOf(`the restic repository ${failure}`, error);
}

/** Throws if the cluster has had a repository at this location, which an empty one must not hide. */
export function requireNewLocation(repository: Repository, { locations }: Pick<BackupState, 'locations'>): void {
  if (!locations?.includes(locationDigestOf(repository))) return;
  throw new ResticError(
    'NoRepository',
    `the restic repository at ${displayLocation(repository)} is gone: bring it back, or mount it on this server. If it is lost, start an empty repository with: ${deleteStateCommand}`,
  );
}

export class RepositoryOpener {
  readonly #options: Options;
  readonly #task: Task;
  #isRequested = true;
  #hasEnded = false;
  #error: Report;

  constructor(options: Options, onEnd: () => void) {
    this.#options = options;
    this.#task = new Task(limits, options.clock, onEnd);
  }

  get isFirstAttempt(): boolean {
    return !this.#hasEnded;
  }

  get isPending(): boolean {
    return this.#isRequested || this.#task.isRunning;
  }

  get hasFailed(): boolean {
    return this.#error !== undefined;
  }

  get pauseMs(): number {
    return this.#task.pauseMs;
  }

  get problem(): Report {
    const where = displayLocation(this.#options.config.repository);
    return (
      this.#error ??
      (this.#task.runningMs >= slowAfterMs ? `the restic repository at ${where} has not answered yet` : undefined)
    );
  }

  /** Asks for an attempt to open the repository, unless one is running. */
  request(): void {
    this.#isRequested ||= !this.#task.isRunning;
  }

  startIfRequested(): void {
    if (!this.#isRequested || !this.#task.canStart) return;
    this.#isRequested = false;
    this.#task.start(
      async (signal) => {
        await this.#open(signal);
        [this.#error, this.#hasEnded] = [undefined, true];
      },
      async (err) => {
        [this.#error, this.#hasEnded, this.#isRequested] = [reportOf(err), true, true];
        this.#options.logger.error({ err }, 'cannot open the backup repository');
      },
    );
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #open(signal: AbortSignal): Promise<void> {
    const { config, actions, client, clock, logger } = this.#options;
    const where = displayLocation(config.repository);
    const location = locationDigestOf(config.repository);
    const repository = await actions.readId(signal).catch(async (error: unknown) => {
      if (!isResticError(error, 'NoRepository')) throw error;
      requireNewLocation(config.repository, await readState(client));
      await actions.create(signal);
      logger.info({ location: where }, 'backup repository created');
      return actions.readId(signal);
    });
    await changeState(client, (state): BackupState => {
      const locations = [...new Set([...(state.locations ?? []), location])];
      // The state of a different repository is discarded, and a new backup run begins.
      return state.repository === repository
        ? { ...state, locations }
        : withNewRun({ locations, repository }, clock.now());
    });
  }
}
