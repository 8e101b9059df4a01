/** How much of a response, or of a command's output, is kept. */
export const maxOutputBytes = 10 * 1024;

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
  readonly location: string | undefined;
}

/** In Go's words, which users search for. */
export const timeoutError = (): Error =>
  new Error('context deadline exceeded (Client.Timeout exceeded while awaiting headers)', {
    cause: Object.assign(new Error('timeout'), { code: 'ETIMEDOUT' }),
  });
