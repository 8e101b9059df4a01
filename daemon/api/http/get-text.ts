import { type Agent, request as httpsRequest } from 'node:https';
import { isStaleConnection } from '../../transport/tls/stale-connection.ts';

const defaultLimits = { timeoutMs: 5000, mostCharacters: 4 * 1024 * 1024 };

export interface TextTarget {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly agent: Agent;
  readonly headers?: Readonly<Record<string, string | string[]>>;
}

/** GETs a document of another server: an extension server's, a kubelet's. */
export function getText(
  { headers, ...target }: TextTarget,
  limits = defaultLimits,
): Promise<{ readonly code: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    const request = httpsRequest(
      {
        ...target,
        method: 'GET',
        headers: { ...headers, accept: 'application/json' },
        signal: AbortSignal.timeout(limits.timeoutMs),
      },
      (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => {
          text += chunk;
          if (text.length > limits.mostCharacters) request.destroy(new Error('the document is too large'));
        });
        response.on('end', () => resolve({ code: response.statusCode ?? 0, text }));
        response.on('error', reject);
      },
    );
    request.on('error', (error) => {
      if (isStaleConnection(request, error)) resolve(getText({ ...target, headers }, limits));
      else reject(error);
    });
    request.end();
  });
}
