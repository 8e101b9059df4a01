import { createSecureContext } from 'node:tls';
import { Agent, type Dispatcher, request } from 'undici';
import type { TestingServer } from './server.ts';

export interface Answer {
  readonly code: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  // Tests look into whatever the server answered.
  // biome-ignore lint/suspicious/noExplicitAny: the shape is what is under test
  readonly body: any;
}

/** Plain requests to a testing server, as an administrator unless told otherwise. */
export class TestingHttp {
  readonly agent: Agent;
  readonly #url: string;

  constructor(
    server: TestingServer,
    credentials: { cert: string; key: string } | null = server.admin,
    options: { http2?: boolean } = {},
  ) {
    this.#url = server.api.url;
    // Without it, each new connection would parse the key and the certificates again.
    const secureContext = createSecureContext({ ca: server.ca, ...credentials });
    this.agent = new Agent({
      // A burst of requests makes both sides of all its handshakes on this thread, between the requests' own work.
      connect: { secureContext, timeout: 60_000 },
      allowH2: options.http2 === true,
      bodyTimeout: 0,
      headersTimeout: 20_000,
    });
  }

  async send(
    method: string,
    path: string,
    body?: unknown,
    headers: Record<string, string | string[]> = {},
  ): Promise<Answer> {
    const response = await request(this.#url + path, {
      dispatcher: this.agent,
      method: method as Dispatcher.HttpMethod,
      // undici would close the connection after a HEAD, or after a DELETE with a body.
      reset: false,
      headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
      ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
    const text = await response.body.text();
    let parsed: unknown;
    try {
      parsed = JSON.parse(text);
    } catch {
      parsed = undefined;
    }
    return { code: response.statusCode, headers: response.headers, text, body: parsed };
  }

  get = (path: string, headers?: Record<string, string>) => this.send('GET', path, undefined, headers);
  post = (path: string, body: unknown, headers?: Record<string, string>) => this.send('POST', path, body, headers);
  put = (path: string, body: unknown, headers?: Record<string, string>) => this.send('PUT', path, body, headers);
  delete = (path: string, body?: unknown) => this.send('DELETE', path, body);
  patch = (path: string, type: string, body: unknown) =>
    this.send('PATCH', path, body, { 'content-type': `application/${type}` });
  merge = (path: string, body: unknown) => this.patch(path, 'merge-patch+json', body);

  /** A step of a set-up: throws unless the object is created, and returns it. */
  async create(path: string, object: object): Promise<Answer['body']> {
    const { code, text, body } = await this.post(path, object);
    if (code !== 201) throw new Error(`${path}: ${text}`);
    return body;
  }

  /** The frames of a watch as they come; stop reading to end it. */
  async *watch(path: string): AsyncGenerator<{ type: string; object: Answer['body'] }> {
    const response = await request(this.#url + path, { dispatcher: this.agent, method: 'GET' });
    let line: string[] = [];
    // A chunk may end within a character.
    const decoder = new TextDecoder();
    for await (const chunk of response.body) {
      const [end, ...next] = decoder.decode(chunk, { stream: true }).split('\n');
      line.push(end!);
      for (const begin of next) {
        yield JSON.parse(line.join(''));
        line = [begin];
      }
    }
  }

  close(): Promise<void> {
    return this.agent.destroy();
  }
}
