// What `notify-url` must be for each `notify-format`. The URL is a secret, so no message here quotes it.
import type { Config } from './options.ts';

export interface MailServer {
  readonly host: string;
  readonly port: number;
  readonly security: 'tls' | 'starttls' | 'none';
  readonly user: string;
  readonly password: string;
  readonly from: string;
  readonly to: readonly string[];
}

const mailExample = 'smtp://<user>:<password>@<host>?from=<address>&to=<address>';
const isAddress = (text: string): boolean => /^[^\s@<>,;"]+@[^\s@<>,;"]+$/.test(text);

export const httpUrlProblem = (url: string): string | undefined =>
  /^https?:\/\//i.test(url) && URL.canParse(url) ? undefined : 'give a URL that begins with https:// or http://';

/** Throws URIError for a stray `%` in the user or the password. */
export function mailServerOf(url: URL): MailServer {
  // A plus sign is common in an address, and a space is impossible.
  const query = new URLSearchParams(url.search.replaceAll('+', '%2B'));
  const security = url.protocol === 'smtps:' ? 'tls' : query.get('starttls') === 'false' ? 'none' : 'starttls';
  const to = query.getAll('to').flatMap((list) => list.split(','));
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port) || { tls: 465, starttls: 587, none: 25 }[security],
    security,
    user: decodeURIComponent(url.username),
    password: decodeURIComponent(url.password),
    from: query.get('from') ?? to[0] ?? '',
    to,
  };
}

function mailUrlProblem(text: string): string | undefined {
  const encode = 'percent-encode any of % / ? # in the password';
  if (!/^smtps?:\/\/[^/?#]/i.test(text) || !URL.canParse(text)) return `give a URL like ${mailExample}, and ${encode}`;
  const url = new URL(text);
  if (url.pathname.length > 1 || url.hash !== '') return `a mail server's URL has no path: ${encode}`;
  if ([...url.searchParams.keys()].some((key) => !['from', 'to', 'starttls'].includes(key)))
    return `a mail server's URL takes only from, to and starttls: ${encode}`;
  try {
    const { security, user, password, from, to } = mailServerOf(url);
    if (to.length === 0 || ![from, ...to].every(isAddress)) return `give e-mail addresses, as in ${mailExample}`;
    if ((user === '') !== (password === '')) return 'give both a user and a password, or neither';
    return security === 'none' && user !== '' ? 'a password is sent only over TLS: remove starttls=false' : undefined;
  } catch (error) {
    if (error instanceof URIError) return encode;
    throw error;
  }
}

export function notifyUrlProblem({
  notifyUrl,
  notifyFormat,
}: Pick<Config, 'notifyUrl' | 'notifyFormat'>): string | undefined {
  if (notifyUrl === '') return undefined;
  if (notifyFormat === 'email') return mailUrlProblem(notifyUrl);
  if (/^smtps?:/i.test(notifyUrl)) return "a mail server's URL needs notify-format=email";
  const problem = httpUrlProblem(notifyUrl);
  if (problem !== undefined || notifyFormat !== 'telegram') return problem;

  const { pathname, searchParams } = new URL(notifyUrl);
  const isComplete = /\/sendMessage$/i.test(pathname) && searchParams.get('chat_id');
  return isComplete ? undefined : 'give a URL like https://api.telegram.org/bot<token>/sendMessage?chat_id=<chat>';
}
