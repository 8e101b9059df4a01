import { type FSWatcher, watch } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RegistrationService as Registration } from '../../../proto/generated/pluginregistration/v1/api.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { own } from '../../lib/own-keys.ts';
import { alignedDelayMs } from '../../lib/periodic.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { BackOff } from '../back-off.ts';
import { connectUnary } from '../unary-client.ts';

const pollMs = 1000;
/** An empty directory is read only after an event, and this often in case it has been replaced. */
const emptyReadMs = 15_000;
const callTimeoutMs = 10_000;
const retryMs = { initial: 500, max: 122_000 };

export interface PluginInfo {
  readonly name: string;
  /** Socket of the plug-in itself, as the plug-in names it. */
  readonly endpoint: string;
  readonly versions: readonly string[];
}

/** Takes in plug-ins of one type. */
export interface PluginHandler {
  /** Rejects with why the plug-in cannot be used; it is told so. */
  register(plugin: PluginInfo): Promise<void>;
  deregister(name: string, endpoint: string): Promise<void>;
}

interface Registered {
  readonly type: string;
  readonly name: string;
  readonly endpoint: string;
}

interface Socket {
  /** Another file of the same name is another plug-in process. */
  readonly identity: string;
  registered: Registered | undefined;
}

/**
 * Watches the directory in which kubelet plugins put their sockets. Each plugin is asked for its type, and passed to
 * that type's handler. It is removed when its socket goes away.
 */
export class PluginRegistry {
  readonly #directory: string;
  readonly #handlers: Readonly<Record<string, PluginHandler>>;
  readonly #logger: Logger;
  readonly #sockets = new Map<string, Socket>();
  readonly #failures = new BackOff(retryMs.initial, retryMs.max);
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<void> = Promise.resolve();
  #watcher: FSWatcher | undefined;
  #nextEmptyReadAt = 0;
  #stopped = false;

  constructor(directory: string, handlers: Readonly<Record<string, PluginHandler>>, logger: Logger) {
    this.#directory = directory;
    this.#handlers = handlers;
    this.#logger = logger;
  }

  start(): void {
    this.#checking = this.#check()
      .catch((err: unknown) =>
        this.#logger.warn({ err, directory: this.#directory }, 'cannot scan the plugin registration directory'),
      )
      .then(() => {
        if (this.#stopped) return;
        this.#timer = setTimeout(
          guarded(this.#logger, () => this.start()),
          alignedDelayMs(pollMs),
        );
        this.#timer.unref();
      });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    await this.#checking;
    this.#watcher?.close();
  }

  #awaitChange(): void {
    const changed = (): void => {
      this.#nextEmptyReadAt = 0;
    };
    this.#watcher?.close();
    try {
      this.#watcher = watch(this.#directory, { persistent: false }, changed).on('error', changed);
      this.#nextEmptyReadAt = performance.now() + emptyReadMs;
    } catch (err) {
      this.#logger.debug({ err, directory: this.#directory }, 'cannot watch the directory; polling it');
    }
  }

  async #check(): Promise<void> {
    if (this.#sockets.size === 0) {
      if (performance.now() < this.#nextEmptyReadAt) return;
      this.#awaitChange();
    }
    const present = new Map<string, string>();
    for (const name of await readdir(this.#directory)) {
      const path = join(this.#directory, name);
      const found = await stat(path).catch(() => undefined); // Gone again already.
      if (found?.isSocket() === true && !name.startsWith('.')) present.set(path, `${found.ino} ${found.ctimeMs}`);
    }
    for (const [path, socket] of this.#sockets) {
      if (present.get(path) === socket.identity) continue;
      // A plug-in that has come back needs no farewell: registering it again replaces what is known of it.
      if (socket.registered !== undefined && !present.has(path)) {
        const { type, name, endpoint } = socket.registered;
        await this.#handlers[type]?.deregister(name, endpoint);
        this.#logger.info({ plugin: name, type }, 'deregistered a plugin');
      }
      this.#sockets.delete(path);
      this.#failures.forget(path);
    }
    for (const [path, identity] of present) {
      const socket = this.#sockets.getOrInsertComputed(path, () => ({ identity, registered: undefined }));
      if (socket.registered !== undefined || this.#failures.remainingSinceFailure(path) > 0) continue;
      try {
        socket.registered = await this.#register(path);
        this.#failures.forget(path);
      } catch (err) {
        this.#failures.next(path);
        this.#logger.warn({ err, socket: path }, 'cannot register a plugin');
      }
    }
  }

  async #register(path: string): Promise<Registered> {
    using client = connectUnary(`unix://${path}`);
    const info = await client.call(Registration.getInfo, {}, callTimeoutMs);
    const { type, name, supportedVersions } = info;
    const endpoint = info.endpoint || path;
    const tell = (error: string): Promise<unknown> =>
      client.call(Registration.notifyRegistrationStatus, { pluginRegistered: error === '', error }, callTimeoutMs);
    const handler = own(this.#handlers, type);
    try {
      if (handler === undefined) throw new Error(`no handler registered for plugin type: ${type} at socket ${path}`);
      await handler.register({ name, endpoint, versions: supportedVersions });
    } catch (error) {
      await tell(`RegisterPlugin error -- plugin registration failed with err: ${errorMessage(error)}`);
      throw error;
    }
    await tell('');
    this.#logger.info({ plugin: name, type }, 'registered a plugin');
    return { type, name, endpoint };
  }
}
