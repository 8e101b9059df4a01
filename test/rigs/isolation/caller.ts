// Requests with one credential, whose answers may be anything: huge, endless or absent.
import type { IncomingHttpHeaders } from 'node:http';
import { Agent } from 'node:https';
import { sendRequest } from '../../../daemon/transport/http/client.ts';
import type { Credential } from '../../integration/trust/credentials.ts';

// biome-ignore lint/suspicious/noExplicitAny: the rig handles objects of every kind, and malformed ones
export type Json = any;

export interface Request {
  /** Default: GET. */
  readonly method?: string;
  readonly path: string;
  readonly body?: Json;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default: the server's API. */
  readonly to?: { readonly host: string; readonly port: number; readonly protocol?: 'http' | 'https' };
  readonly timeoutMs?: number;
}

export interface Answer {
  /** 0 if there was no response. */
  readonly code: number;
  readonly headers: IncomingHttpHeaders;
  /** As much of the body as came within the limits. */
  readonly text: string;
}

const maxBodyBytes = 8 << 20;

export const isSuccess = ({ code }: Answer): boolean => code >= 200 && code < 300;

export class Caller {
  readonly name: string;
  readonly credential: Credential;
  readonly #server: string;
  readonly #agent: Agent;
  readonly #onAnswer: (request: Request, answer: Answer) => void;

  constructor(name: string, credential: Credential, server: string, onAnswer = (_: Request, __: Answer): void => {}) {
    this.name = name;
    this.credential = credential;
    this.#server = server;
    // It talks to the rig's own hosts alone, and to ports whose CAs differ.
    this.#agent = new Agent({ ...credential.pair, keepAlive: true, rejectUnauthorized: false });
    this.#onAnswer = onAnswer;
  }

  /** Never throws, and follows no redirect. */
  async send(request: Request): Promise<Answer> {
    const { method, path, body, to = { host: this.#server, port: 6443 }, timeoutMs = 30_000 } = request;
    const { token } = this.credential;
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = {
      ...(token && { authorization: `Bearer ${token}` }),
      ...(body !== undefined && { 'content-type': type }),
      ...request.headers,
    };
    const answer = { code: 0, headers: {}, text: '' };
    try {
      const sent = { ...to, method, path, headers, body: JSON.stringify(body), timeoutMs, agent: this.#agent };
      const response = await sendRequest(sent);
      Object.assign(answer, { code: response.statusCode, headers: response.headers });
      for await (const chunk of response.setEncoding('utf8')) {
        answer.text += chunk;
        if (answer.text.length > maxBodyBytes) break;
      }
    } catch (error) {
      answer.text += `\n${error}`;
    }
    this.#onAnswer(request, answer);
    return answer;
  }

  /** Returns the parsed answer. Throws unless it is a success. */
  async must(method: string, path: string, body?: Json): Promise<Json> {
    const answer = await this.send({ method, path, body });
    if (!isSuccess(answer)) throw new Error(`${this.name}: ${method} ${path}: ${answer.code} ${answer.text}`);
    return JSON.parse(answer.text);
  }

  get(path: string): Promise<Json> {
    return this.must('GET', path);
  }

  /** Returns undefined if there is no such object. */
  async find(path: string): Promise<Json> {
    const answer = await this.send({ path });
    if (answer.code === 404) return undefined;
    if (!isSuccess(answer)) throw new Error(`${this.name}: GET ${path}: ${answer.code} ${answer.text}`);
    return JSON.parse(answer.text);
  }

  /** Deletes an object at once, whatever its finalizers. */
  async remove(path: string): Promise<void> {
    const body = { gracePeriodSeconds: 0, propagationPolicy: 'Background' };
    const { code, text } = await this.send({ method: 'DELETE', path, body });
    if (code !== 404 && text.includes('"finalizers"'))
      await this.send({ method: 'PATCH', path, body: { metadata: { finalizers: null } } });
  }

  close(): void {
    this.#agent.destroy();
  }
}
