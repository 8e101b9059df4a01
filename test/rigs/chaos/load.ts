/**
 * The clients of a chaos run, in a process (and a network namespace) of their own: writes to the API, requests to a Service.
 * Argument: a `LoadTarget` as JSON. Messages in: `LoadCommand`; out: `ready`, then one answer for each.
 */
import { get } from 'node:http';
import { get as getSecurely } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { configmaps } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';

export interface LoadTarget {
  /** URLs of all API servers. */
  readonly servers: readonly string[];
  readonly credentials: { readonly ca: string; readonly cert: string; readonly key: string };
  /** URL of a Service that answers from every node. */
  readonly service: string;
  /** URL of the API at the address that servers share. */
  readonly shared: string;
}

export type LoadCommand = { readonly do: 'begin'; readonly round: number } | { readonly do: 'end' | 'verify' };

/** What one round of load saw. Times are in milliseconds. */
export interface Traffic {
  readonly acknowledged: number;
  /** Refused, or not answered in time: nobody was promised anything. */
  readonly unanswered: number;
  /** The longest time in which no write was acknowledged. */
  readonly writeGapMs: number;
  readonly requests: number;
  readonly requestsLost: number;
  readonly requestGapMs: number;
  /** The longest time in which nobody answered at the address that servers share. */
  readonly sharedGapMs: number;
  /** Acknowledged writes that a watch, going on from the last version it had seen, was not told of. */
  readonly unseen: readonly string[];
}

/** Acknowledged writes that a server does not have, by the server's URL. */
export type Missing = Readonly<Record<string, readonly string[]>>;

const namespace = 'default';
const writers = 4;
const pauseMs = 25;
const timeoutMs = 1000;
/** kubectl waits that long for a server that is slow to greet it. */
const greetingMs = 10_000;

/** Remembers the longest time between two successes. */
class Gap {
  #last = performance.now();
  longest = 0;

  success(): void {
    this.close();
    this.#last = performance.now();
  }

  close(): void {
    this.longest = Math.max(this.longest, performance.now() - this.#last);
  }
}

const inTime = <T>(promise: Promise<T>): Promise<T> =>
  Promise.race([
    promise,
    delay(timeoutMs, undefined, { ref: false }).then(() => {
      throw new Error('no answer in time');
    }),
  ]);

/** Tries until it is so, for a minute: a server may be behind, or have lost its leader. Throws what was thrown last. */
async function persistently(attempt: () => Promise<boolean>): Promise<void> {
  for (const end = performance.now() + 60_000; ; await delay(500)) {
    const isLast = performance.now() > end;
    try {
      if ((await attempt()) || isLast) return;
    } catch (error) {
      if (isLast) throw error;
    }
  }
}

/** Resolves when the Service has answered with 200. */
function ask(url: string, tls?: LoadTarget['credentials']): Promise<void> {
  return new Promise((resolve, reject) => {
    const options = { agent: false, timeout: tls === undefined ? timeoutMs : greetingMs, ...tls } as const;
    const request = (tls === undefined ? get : getSecurely)(url, options, (response) => {
      response.resume();
      response.once('error', reject);
      response.once('end', () =>
        response.statusCode === 200 ? resolve() : reject(new Error(`status ${response.statusCode}`)),
      );
    });
    request.once('timeout', () => request.destroy(new Error('no answer in time')));
    request.once('error', reject);
  });
}

/** One watch that goes on at any server from where it broke off, as clients do. */
class Watcher {
  readonly #client: HttpsClient;
  readonly #ended = new AbortController();
  readonly #seen = new Set<string>();
  readonly #watching: Promise<void>;

  constructor(client: HttpsClient) {
    this.#client = client;
    this.#watching = this.#watch();
  }

  async #watch(): Promise<void> {
    const { signal } = this.#ended;
    let resourceVersion: string | undefined;
    while (!signal.aborted)
      try {
        // It lists once: what cannot be resumed after that is lost, and missed in the end.
        resourceVersion ??= await this.#list();
        for await (const { type, object } of this.#client.watch(configmaps, { namespace, resourceVersion, signal })) {
          if (type === 'ERROR') break;
          resourceVersion = object.metadata?.resourceVersion ?? resourceVersion;
          if (type === 'ADDED') this.#seen.add(object.metadata?.name ?? '');
        }
      } catch {
        await delay(pauseMs); // No server answers just now.
      }
  }

  async #list(): Promise<string> {
    const { items, metadata } = await this.#client.list(configmaps, { namespace });
    for (const { metadata } of items) this.#seen.add(metadata?.name ?? '');
    return metadata?.resourceVersion ?? '';
  }

  /** Ends the watch once it has seen all of `names`; yields those that it still lacks after a minute. */
  async end(names: readonly string[]): Promise<readonly string[]> {
    const missed = (): string[] => names.filter((name) => !this.#seen.has(name));
    await persistently(async () => missed().length === 0);
    this.#ended.abort();
    await this.#watching;
    return missed();
  }
}

class Round {
  readonly #number: number;
  readonly #clients: readonly HttpsClient[];
  readonly #acknowledged: string[] = [];
  readonly #writes = new Gap();
  readonly #requests = new Gap();
  readonly #shared = new Gap();
  readonly #work: Promise<void>[];
  readonly #watcher: Watcher;
  #unanswered = 0;
  #answered = 0;
  #lost = 0;
  #going = true;

  constructor(
    number: number,
    clients: readonly HttpsClient[],
    any: HttpsClient,
    { service, shared, credentials }: LoadTarget,
  ) {
    this.#number = number;
    this.#clients = clients;
    this.#watcher = new Watcher(any);
    this.#work = [
      ...Array.from({ length: writers }, (_, i) => this.#write(i)),
      this.#request(service),
      this.#knock(shared, credentials),
    ];
  }

  async #write(writer: number): Promise<void> {
    for (let i = 0, server = writer; this.#going; i++) {
      const name = `round-${this.#number}-${writer}-${i}`;
      const client = this.#clients[server % this.#clients.length]!;
      try {
        await inTime(client.create(configmaps, { metadata: { namespace, name, labels: { chaos: 'write' } } }));
        this.#acknowledged.push(name);
        this.#writes.success();
      } catch {
        // Whether it was done nobody knows; the next one goes to another server.
        this.#unanswered++;
        server++;
      }
      await delay(pauseMs);
    }
  }

  async #request(service: string): Promise<void> {
    while (this.#going) {
      try {
        await ask(service);
        this.#answered++;
        this.#requests.success();
      } catch {
        this.#lost++;
      }
      await delay(pauseMs);
    }
  }

  /** As kubectl does it: each time on a new connection. */
  async #knock(url: string, credentials: LoadTarget['credentials']): Promise<void> {
    while (this.#going) {
      await ask(url, credentials).then(
        () => this.#shared.success(),
        () => undefined,
      );
      await delay(pauseMs);
    }
  }

  async end(): Promise<Traffic> {
    this.#going = false;
    await Promise.all(this.#work);
    this.#writes.close();
    this.#requests.close();
    this.#shared.close();
    return {
      acknowledged: this.#acknowledged.length,
      unanswered: this.#unanswered,
      writeGapMs: this.#writes.longest,
      requests: this.#answered + this.#lost,
      requestsLost: this.#lost,
      requestGapMs: this.#requests.longest,
      sharedGapMs: this.#shared.longest,
      unseen: await this.#watcher.end(this.#acknowledged),
    };
  }

  /** Asks every server for all that was written, until it has it or time is up; then takes it away. */
  async verify(servers: readonly string[]): Promise<Missing> {
    const options = { namespace, labelSelector: 'chaos=write' };
    const missing = await Promise.all(
      this.#clients.map(async (client, i) => {
        let lacks: readonly string[] = this.#acknowledged;
        await persistently(async () => {
          const { items } = await client.list(configmaps, options);
          const present = new Set(items.map(({ metadata }) => metadata?.name));
          lacks = this.#acknowledged.filter((name) => !present.has(name));
          return lacks.length === 0;
        });
        return [servers[i] ?? '', lacks] as const;
      }),
    );
    await persistently(async () => {
      await this.#clients[0]?.deleteCollection(configmaps, options);
      return true;
    });
    return Object.fromEntries(missing);
  }
}

const target = JSON.parse(process.argv[2] ?? '') as LoadTarget;
const { servers, credentials } = target;
const clients = servers.map((server) => createHttpsClient({ servers: [server], tls: credentials }));
/** Fails over by itself. */
const any = createHttpsClient({ servers, tls: credentials });
let round: Round | undefined;

const handle = async (command: LoadCommand): Promise<unknown> => {
  if (command.do === 'begin') round = new Round(command.round, clients, any, target);
  else if (round === undefined) throw new Error('no round has begun');
  else return command.do === 'end' ? round.end() : round.verify(servers);
  return {};
};
process.on('message', (command: LoadCommand) => {
  handle(command).then(
    (result) => process.send?.({ result }),
    (error: unknown) => process.send?.({ error: errorMessage(error) }),
  );
});
process.on('disconnect', () => process.exit());
process.send?.('ready');
