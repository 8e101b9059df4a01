// Names containerd's own files as the cause when pods cannot start because some of those files are lost or damaged.
// containerd's errors quote pods and images, so a pod's failure only prompts a check, and its text is never read.

import { addHealthCheck } from '../../../lib/components/health-checks.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { ContainerdStore } from '../../images/containerd-store.ts';
import { pauseImage } from '../../images/local-images.ts';
import { messagePatterns } from '../../message-patterns.ts';
import { overrideRuntime } from '../override-runtime.ts';
import type { ContainerRuntime } from '../runtime.ts';
import { damagedRootRemedy } from './start-error.ts';

export const damageCheckIntervalMs = 5000;

/** Makes the logger's component unhealthy while an image whose container has failed to start is damaged. */
export class RuntimeDamage {
  readonly #store: Pick<ContainerdStore, 'findDamage'>;
  readonly #root: string;
  readonly #logger: Logger;
  /** The images for the next check. A damaged image stays here until it is repaired or removed. */
  readonly #suspects = new Set<string>();
  #problem: string | undefined;

  /** `root` is containerd's root directory. */
  constructor(store: Pick<ContainerdStore, 'findDamage'>, root: string, logger: Logger) {
    this.#store = store;
    this.#root = root;
    this.#logger = logger;
    addHealthCheck(logger, { problem: () => this.#problem });
  }

  /** Returns a runtime that notes the image of each sandbox or container that fails to start. */
  watching(runtime: ContainerRuntime): ContainerRuntime {
    const suspect = (image: string | undefined, error: unknown): never => {
      this.#suspects.add(image || pauseImage);
      throw error;
    };
    return overrideRuntime(runtime, {
      runPodSandbox: (...args) => runtime.runPodSandbox(...args).catch((error) => suspect(pauseImage, error)),
      createContainer: (sandboxId, config, ...rest) =>
        runtime.createContainer(sandboxId, config, ...rest).catch((error) => suspect(config.image?.image, error)),
      startContainer: (id) =>
        runtime.startContainer(id).catch(async (error) => {
          // The caller gets the failure of the start, whether or not the runtime answers this.
          const status = await runtime.containerStatus(id).catch(() => undefined);
          return suspect(status?.imageRef, error);
        }),
    });
  }

  /** Checks the noted images, up to the first damaged one. */
  async check(): Promise<void> {
    for (const image of [...this.#suspects]) {
      this.#problem = await this.#problemOf(image);
      if (this.#problem !== undefined) return;
      this.#suspects.delete(image);
    }
  }

  /** Returns the error to report for a failed import of the images that ship with Balsa. */
  async explainImportFailure(cause: unknown, images: readonly string[]): Promise<unknown> {
    for (const image of images) {
      const problem = await this.#problemOf(image);
      if (problem !== undefined) return new Error(problem, { cause });
    }

    // An import that fails early leaves no image to check.
    const sign = messagePatterns.ownCall.damagedImport.exec(errorMessage(cause))?.[0];
    return sign === undefined ? cause : new Error(this.#describe(sign), { cause });
  }

  async #problemOf(image: string): Promise<string | undefined> {
    try {
      const damage = await this.#store.findDamage(image);
      return damage && this.#describe(damage);
    } catch (err) {
      this.#logger.warn({ err, image }, "cannot check containerd's files of an image");
      return undefined;
    }
  }

  #describe(damage: string): string {
    return `containerd's files seem damaged (${damage}). ${damagedRootRemedy(this.#root)}`;
  }
}
