// The words of --nodeport-addresses, which are kube-proxy's.
import { cidrOfAddress } from '../lib/ip.ts';

export const nodePortWords: readonly string[] = ['primary', 'localhost', 'all'];

/** Returns the CIDRs that have node ports. None means every address. */
export function nodePortRanges(given: readonly string[], nodeIps: readonly string[]): string[] {
  if (given.includes('all')) return [];
  return given.flatMap((word) => {
    if (word === 'primary') return nodeIps.map(cidrOfAddress);
    // An IP family without a range would have node ports on all its addresses.
    return word === 'localhost' ? ['127.0.0.0/8', '::1/128'] : word;
  });
}
