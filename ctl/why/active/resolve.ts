import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';

const queryTimeoutMs = 2_000;

async function fromHostsFile(name: string, path: string): Promise<string[]> {
  // A machine need not have the file.
  const text = await readFile(path, 'utf8').catch(() => '');
  return text.split('\n').flatMap((line) => {
    const [address = '', ...names] = line.replace(/#.*/s, '').trim().toLowerCase().split(/\s+/);
    return names.includes(name) ? address : [];
  });
}

/**
 * The addresses of a name on this machine; none if it does not exist. Rejects if no name server answers.
 * getaddrinfo is not used, since it cannot be cancelled and would keep the command from exiting.
 */
export async function resolveName(
  name: string,
  resolver = new Resolver({ timeout: queryTimeoutMs, tries: 1 }),
  hostsFile = '/etc/hosts',
): Promise<string[]> {
  const listed = await fromHostsFile(name, hostsFile);
  if (listed.length > 0) return listed;
  if (name.endsWith('.localhost')) return ['127.0.0.1'];
  const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
  const addresses = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  const failure = answers
    .flatMap((answer): string[] => (answer.status === 'rejected' ? [answer.reason.code] : []))
    .find((code) => code !== 'ENOTFOUND' && code !== 'ENODATA');
  if (addresses.length === 0 && failure) throw new Error(`this machine's name servers give no answer: ${failure}`);
  return addresses;
}
