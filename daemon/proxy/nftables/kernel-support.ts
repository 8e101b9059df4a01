import { isNetlinkError, type Netlink, type NftablesOperation } from '../../netlink/netlink.ts';
import { Layout } from './layout.ts';
import { chooseChain, rememberChain } from './service-chains.ts';

/**
 * Returns the kernel's error if it lacks something that the table needs, such as the concatenated ranges of Linux 5.6. Distributions
 * backport features and leave modules out, so this creates and deletes a copy of the table, in one transaction.
 */
export async function nftablesRefusal(netlink: Netlink): Promise<string | undefined> {
  const layout = new Layout('ip', undefined);
  const table = 'balsa-feature-probe';
  const chains = [chooseChain('endpoints', 2, false)!, rememberChain(1)];
  const operations: NftablesOperation[] = [
    ...layout.create(),
    ...chains.flatMap((chain) => layout.chains.build(chain).operations),
    { operation: 'deleteTable', family: 'ip', table },
  ];
  try {
    await netlink.nftablesCommit(operations.map((operation) => ({ ...operation, table })));
    return undefined;
  } catch (error) {
    if (isNetlinkError(error)) return error.message;
    throw error;
  }
}
