import { parseDuration } from '../../apimachinery/duration.ts';
import { own } from '../../lib/own-keys.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';
import { KeyedSemaphore } from '../../lib/semaphore.ts';
import type { ProviderConfig } from './credential-provider-config.ts';
import { type Entries, matchRank } from './pull-secrets.ts';
import { registryOf } from './reference.ts';

const timeoutMs = 60_000;

/** The program failed. Its `stderr` may say more about the node than a pod's owner should read, so it is not in the message. */
class ProviderError extends Error {
  override readonly name = 'ProviderError';
  readonly stderr: string;

  constructor(message: string, stderr = '') {
    super(message);
    this.stderr = stderr;
  }
}

/** By `cacheKeyType`, the most specific first. */
const cacheKeys = (repository: string): Record<string, string> => ({
  Image: `image ${repository}`,
  Registry: `registry ${registryOf(repository)}`,
  Global: 'global',
});

const isLogin = (entry: { username?: unknown; password?: unknown } | null): boolean =>
  typeof entry?.username === 'string' && typeof entry.password === 'string';

/** Runs a kubelet credential provider plug-in, and caches its responses as they ask. */
export class CredentialProvider {
  readonly #config: ProviderConfig;
  readonly #now: () => number;
  readonly #cache = new Map<string, { readonly entries: Entries; readonly expiresAt: number }>();
  /** One run at a time for a registry: those who wait then find the response in the cache. */
  readonly #turns = new KeyedSemaphore(1);

  /** Credentials expire by the wall clock, also while the host is suspended. */
  constructor(config: ProviderConfig, now: () => number = Date.now) {
    this.#config = config;
    this.#now = now;
  }

  /** Returns logins by the images that they are for; none for a repository that `matchImages` does not cover. */
  async provide(repository: string, signal?: AbortSignal): Promise<Entries> {
    if (!this.#config.matchImages.some((pattern) => matchRank(pattern, repository) !== undefined)) return {};
    return this.#turns.run(registryOf(repository), signal, async () => {
      for (const [key, { expiresAt }] of this.#cache) if (expiresAt <= this.#now()) this.#cache.delete(key);
      const keys = cacheKeys(repository);
      const cached = Object.values(keys).find((key) => this.#cache.has(key));
      if (cached !== undefined) return this.#cache.get(cached)!.entries;
      const { entries, key, cacheMs } = this.#parse(await this.#run(repository, signal), keys);
      if (cacheMs > 0) this.#cache.set(key, { entries, expiresAt: this.#now() + cacheMs });
      return entries;
    });
  }

  async #run(image: string, signal: AbortSignal | undefined): Promise<string> {
    const { program, args, env, apiVersion } = this.#config;
    const input = `${JSON.stringify({ kind: 'CredentialProviderRequest', apiVersion, image })}\n`;
    try {
      return (await runProgram(program, args, { env: { ...process.env, ...env }, input, timeoutMs, signal })).stdout;
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      const status = error.exitCode ?? error.code;
      if (status === 'ETIMEDOUT') throw new ProviderError(`did not answer within ${timeoutMs / 1000} s`, error.stderr);
      throw new ProviderError(status === undefined ? `was ${error.reason}` : `failed with ${status}`, error.stderr);
    }
  }

  /** No error quotes the response, which holds passwords. */
  #parse(text: string, keys: Record<string, string>): { entries: Entries; key: string; cacheMs: number } {
    const { apiVersion, defaultCacheMs } = this.#config;
    let response: Record<string, unknown>;
    try {
      response = Object(JSON.parse(text));
    } catch {
      throw new ProviderError('did not answer with JSON');
    }
    if (response['kind'] !== 'CredentialProviderResponse' || response['apiVersion'] !== apiVersion)
      throw new ProviderError(`did not answer with a CredentialProviderResponse of ${apiVersion}`);
    const key = own(keys, String(response['cacheKeyType']));
    if (key === undefined) throw new ProviderError('answered without a cacheKeyType of Image, Registry or Global');
    const duration = response['cacheDuration'] ?? undefined;
    const cacheMs = duration === undefined ? defaultCacheMs : parseDuration(String(duration));
    if (cacheMs === undefined) throw new ProviderError('answered with a cacheDuration that is no duration');
    const entries: Entries = Object(response['auth']);
    if (!Object.values(entries).every(isLogin))
      throw new ProviderError('answered with an entry of auth that lacks username or password');
    return { entries, key, cacheMs };
  }
}
