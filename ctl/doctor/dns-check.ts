import { randomUUID } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { DNSConfig } from '../../proto/generated/cri/runtime/v1/api.ts';
import { type Judgement, ok, warning } from './finding.ts';

/** The responder gives its upstreams 5 s. */
const timeoutMs = 6000;
const fileWithoutSearch = '/etc/balsa/resolv-without-search.conf';

function searchAdvice(nameservers: readonly string[]): string {
  const addresses = nameservers.filter((address) => isIP(address) !== 0).join(' ');
  const commands = [
    `printf 'nameserver %s\\n' ${addresses || '127.0.0.1'} | install -Dm644 /dev/stdin ${fileWithoutSearch}`,
    `balsactl install --resolv-conf ${fileWithoutSearch}`,
  ];
  return `to keep the host's search domains from new pods, run: ${commands.join(' && ')}`;
}

/** Asks the cluster DNS at `server` what a pod with the host's search domains asks on its way to a name outside the cluster. */
export async function checkDns(server: string, { servers, searches }: DNSConfig): Promise<Judgement[]> {
  const resolver = new Resolver({ timeout: timeoutMs, tries: 1 });
  resolver.setServers([server]);
  const ask = (domain: string): Promise<{ domain: string; addresses?: string[]; code?: string | undefined }> =>
    resolver.resolve4(`${randomUUID()}.${domain}`).then(
      (addresses) => ({ domain, addresses }),
      ({ code }: NodeJS.ErrnoException) => ({ domain, code }),
    );
  const [outside, ...searched] = await Promise.all([ask('example.com'), ...searches.map(ask)]);
  if (outside.code !== undefined && !['ENOTFOUND', 'ENODATA'].includes(outside.code)) {
    const found = `${server} cannot resolve names outside the cluster (${outside.code})`;
    const advice =
      'if pods need them, check that this node reaches the resolvers of /etc/resolv.conf or coredns-custom, or name others with --resolv-conf';
    return [warning(found, advice)];
  }
  const harmful = searched.filter(({ code }) => code !== 'ENOTFOUND');
  if (harmful.length === 0) return [ok('the resolvers answer, and no search domain hides other names')];
  return harmful.map(({ domain, addresses, code }) => ({
    verdict: 'warning',
    found: addresses
      ? `the search domain ${domain} has a wildcard record, so pods resolve outside names to ${addresses.join(', ')}`
      : `the search domain ${domain} gives ${code} instead of NXDOMAIN, so pods with musl (Alpine) cannot resolve outside names`,
    advice: searchAdvice(servers),
  }));
}
