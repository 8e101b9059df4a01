import { fullPrefix } from '../lib/ip.ts';
import type { Link, Netlink } from '../netlink/netlink.ts';

export const findLink = async (netlink: Netlink, name: string): Promise<Link | undefined> =>
  (await netlink.links()).find((link) => link.name === name);

export async function removeLink(netlink: Netlink, name: string): Promise<void> {
  const link = await findLink(netlink, name);
  if (link !== undefined) await netlink.linkDelete(link.index);
}

/** Makes these the link's only global addresses. `deprecated`: IPv6 does not choose them as a connection's source. */
export async function setAddresses(
  netlink: Netlink,
  index: number,
  wanted: readonly string[],
  { deprecated = false } = {},
): Promise<void> {
  const held = (await netlink.addresses()).filter((each) => each.index === index && each.scope === 0);
  for (const stale of held.filter(({ address }) => !wanted.includes(address))) await netlink.addressDelete(stale);
  for (const address of wanted.filter((each) => !held.some((one) => one.address === each)))
    await netlink.addressReplace({ index, address, prefixLength: fullPrefix(address), deprecated });
}
