import { type HttpRequest, requestText, targetOf } from '../../transport/http/client.ts';

const maxAnswerBytes = 4 * 1024 * 1024;
const defaultTimeoutMs = 10_000;

/** Another server has given no JSON. `isPassing`: it may, when it is asked again in a moment. */
export class NoAnswerError extends Error {
  override readonly name = 'NoAnswerError';
  readonly isPassing: boolean;

  constructor(message: string, isPassing: boolean) {
    super(message);
    this.isPassing = isPassing;
  }
}

const passingCodes: ReadonlySet<number> = new Set([429, 500, 503, 504]);

/** Asks another server for JSON. Rejects with a `NoAnswerError`. */
export async function requestJson(
  url: string,
  options: Pick<HttpRequest, 'agent' | 'headers' | 'signal'>,
  body?: object,
): Promise<unknown> {
  let isPassing = false;
  try {
    const parsed = new URL(url);
    if (parsed.protocol !== 'https:') throw new Error('the URL must begin with https://');
    const { code, text } = await requestText({
      ...targetOf(parsed),
      ...options,
      method: body === undefined ? 'GET' : 'POST',
      headers: { accept: 'application/json', ...(body && { 'content-type': 'application/json' }), ...options.headers },
      body: body && JSON.stringify(body),
      timeoutMs: options.signal === undefined ? defaultTimeoutMs : 'none',
      maxBytes: maxAnswerBytes,
    });
    isPassing = passingCodes.has(code);
    if (code < 200 || code > 299) throw new Error(`status ${code}`);
    return JSON.parse(text);
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    throw new NoAnswerError(`${url}: ${message}`, isPassing || code === 'ECONNRESET');
  }
}
