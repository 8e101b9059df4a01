import { type ClusterConfig, changeMembership, readMembership } from '../../data-directory/membership-file.ts';
import type { Logger } from '../../lib/logger.ts';

type Ranges = Pick<ClusterConfig, 'podCidr' | 'serviceCidr'>;

/**
 * The settings of a cluster with the IPv6 ranges that `others` name beside the same IPv4 ranges; the very same settings when they name
 * none. Of all that belongs to the cluster and not to a node only this may change while it lives.
 */
export function withDualStackRanges(settings: ClusterConfig, others: Ranges): ClusterConfig {
  const { podCidr, serviceCidr } = others;
  const isAdded = podCidr.startsWith(`${settings.podCidr},`) && serviceCidr.startsWith(`${settings.serviceCidr},`);
  return isAdded ? { ...settings, podCidr, serviceCidr } : settings;
}

/** Keeps for this node's next start that a server has a second IP family. */
export function learnDualStackRanges(dataDir: string, ranges: Ranges, logger: Logger): void {
  const known = readMembership(dataDir)?.settings;
  const settings = known === undefined ? undefined : withDualStackRanges(known, ranges);
  if (settings === undefined || settings === known) return;
  changeMembership(dataDir, { settings });
  const { podCidr, serviceCidr } = settings;
  logger.warn(
    { podCidr, serviceCidr },
    'the cluster is now dual-stack: restart balsad to enable the second IP family on this node',
  );
}
