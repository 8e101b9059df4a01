/**
 * The answers to requests that the proxy ends at a limit. Each names the setting that raises the limit. Anybody can
 * read them, so they are the same for all routes, and name no object, address or value.
 */

const prefix = 'nginx.ingress.kubernetes.io';

const tooLarge = [
  '413 request entity too large',
  `To allow a larger body, raise the annotation ${prefix}/proxy-body-size of the Ingress.`,
];

const timedOut = [
  '504 gateway timeout',
  'The backend did not answer in time.',
  `To wait longer, raise the annotation ${prefix}/proxy-read-timeout of the Ingress,`,
  'or timeouts.request and timeouts.backendRequest in the rule of the HTTPRoute.',
];

const payload = (lines: readonly string[]): string => `content-type text/plain string "${lines.join('\\n')}\\n"`;

export const tooLargeRule = `http-request return status 413 ${payload(tooLarge)}`;

/** The lines of an error file. */
export const tooLargePage: readonly string[] = [
  'HTTP/1.1 413 Payload Too Large',
  'content-type: text/plain',
  `content-length: ${tooLarge.join('\n').length + 1}`,
  'connection: close',
  '',
  ...tooLarge,
];

/** For the frontend. A 504 from an upstream is passed on as it is. */
export const timedOutRule = `http-error status 504 ${payload(timedOut)} hdr cache-control no-cache`;
