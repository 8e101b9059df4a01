import { apiError } from '../apimachinery/api-error.ts';
import type { Identity } from '../apimachinery/identity.ts';
import type { ApiClient } from '../client/api-client.ts';

/** The API server, or the leader's fenced access to it. */
export interface ClientFactory {
  clientFor(identity: Identity): ApiClient;
}

/** The API and the lead, which come and go while the plug-ins run. */
export class ClusterAccess {
  readonly #administrator: Identity;
  #api: ClientFactory | undefined;
  #leader: ClientFactory | undefined;
  #terms = 0;
  #waiting: (() => void)[] = [];

  constructor(administrator: Identity) {
    this.#administrator = administrator;
  }

  /** Undefined while the API server is down. */
  get admin(): ApiClient | undefined {
    return this.#api?.clientFor(this.#administrator);
  }

  /** The number of the period in which this server leads now, if it does. */
  get term(): number | undefined {
    return this.#leader === undefined ? undefined : this.#terms;
  }

  setApi(api: ClientFactory | undefined): void {
    this.#api = api;
    if (api !== undefined) for (const resume of this.#waiting.splice(0)) resume();
  }

  setLeader(leader: ClientFactory | undefined): void {
    this.#leader = leader;
    this.#terms++;
  }

  /** Waits for the API server, which admits requests shortly before its start returns. */
  async connected(): Promise<void> {
    while (this.#api === undefined) await new Promise<void>((resume) => this.#waiting.push(resume));
  }

  clientFor(identity: Identity, term: number | undefined): ApiClient {
    const factory = term === undefined ? this.#api : term === this.term ? this.#leader : undefined;
    if (factory === undefined) throw apiError('ServiceUnavailable', 'this server has stopped, or lost the lead');
    return factory.clientFor(identity);
  }
}
