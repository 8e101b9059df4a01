// A GET in HTTP/2 without TLS (h2c), for probes and hooks with `protocol: HTTP2`.
import type { OutgoingHttpHeaders } from 'node:http';
import { connect } from 'node:http2';
import { runningTimeout } from '../../lib/running-timeout.ts';
import { type HttpAnswer, maxOutputBytes, timeoutError } from './http-answer.ts';

/** HTTP/2 forbids the headers that concern a connection, and has the host in `:authority`. */
const onlyInHttp1 = /^(connection|host|http2-settings|keep-alive|proxy-connection|te|transfer-encoding|upgrade)$/i;

function http2Headers(url: URL, headers: OutgoingHttpHeaders): OutgoingHttpHeaders {
  const all = Object.entries(headers);
  const host = all.find(([name]) => name.toLowerCase() === 'host')?.[1];
  const kept = Object.fromEntries(all.filter(([name]) => !onlyInHttp1.test(name)));
  return { ':path': url.pathname + url.search, ':authority': host ?? url.host, ...kept };
}

export async function getHttp2(url: URL, headers: OutgoingHttpHeaders, timeoutMs: number): Promise<HttpAnswer> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpAnswer>();
  const session = connect(url.origin, { settings: { enablePush: false } }).on('error', reject);
  const cancelTimeout = runningTimeout(timeoutMs, () => reject(timeoutError()));
  try {
    const stream = session.request(http2Headers(url, headers));
    // A stream whose connection fails has that error as its cause.
    stream.on('error', (error) => reject(error.cause ?? error));
    stream.on('close', () => reject(new Error('the server has closed the connection without an HTTP/2 response')));
    stream.on('response', ({ ':status': status = 0, location }) => {
      let body = '';
      const done = (): void => resolve({ status, body: body.slice(0, maxOutputBytes), location });
      stream.setEncoding('utf8').on('end', done);
      stream.on('data', (chunk: string) => {
        body += chunk;
        if (body.length > maxOutputBytes) done();
      });
    });
    return await promise;
  } finally {
    cancelTimeout();
    session.destroy();
  }
}
