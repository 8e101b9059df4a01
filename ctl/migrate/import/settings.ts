// Compares the new cluster's settings with those that the export needs.
import type { Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { servicecidrs } from '../../../daemon/apimachinery/types/resources.ts';
import { canonicalIp, cidrsContain, nthAddress } from '../../../daemon/lib/ip.ts';
import type { SettingChange } from '../../../proto/generated/balsa/control/v1/settings.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import type { Fates } from '../fates.ts';
import { ownPartsOf } from '../own-parts.ts';
import { type Notes, nameOf } from './notes.ts';
import { clusterIpsOf, hasFixedAddress, nodePortsOf } from './service-addresses.ts';

/** The new cluster's values, by the names of the flags. */
export type Options = ReadonlyMap<string, string>;

const listOf = (options: Options, name: string): string[] => (options.get(name) ?? '').split(',').filter(Boolean);

function rangeProblem(exported: ClusterExport, services: readonly Service[], options: Options): string | undefined {
  const own = listOf(options, 'service-cidr');
  const added = objectsOf(exported, servicecidrs).filter(({ metadata }) => metadata.name !== 'kubernetes');
  const ranges = [...own, ...added.flatMap(({ spec }) => spec?.cidrs ?? [])];
  // Without the built-in DNS, that address is for the Service of the user's own, whatever its name.
  const dns = listOf(options, 'disable').includes('dns') ? [] : [canonicalIp(options.get('cluster-dns') ?? '')];
  const reserved = [nthAddress(own[0]!, 1), ...dns];
  for (const service of services)
    for (const address of clusterIpsOf(service)) {
      const has = `${nameOf(service)} has the address ${address}`;
      if (!cidrsContain(ranges, address)) return `${has}, outside this cluster's range ${own.join(',')}`;
      if (reserved.includes(address) && !hasFixedAddress(service))
        return `${has}, which this cluster's API or DNS uses`;
    }
  return undefined;
}

/** Throws if the cluster differs in a setting that cannot be changed. */
export function checkFixedSettings(
  exported: ClusterExport,
  fates: Fates,
  services: readonly Service[],
  options: Options,
  notes: Notes,
): void {
  const { serviceCidr, podCidr, clusterDns, clusterDomain } = exported.settings;
  const fixed = Object.entries({
    'service-cidr': serviceCidr,
    'pod-cidr': podCidr,
    'cluster-dns': clusterDns,
    'cluster-domain': clusterDomain,
  }).filter(([name, value]) => value !== undefined && (name !== 'cluster-domain' || value !== options.get(name)));
  const network = ownPartsOf(fates).find(({ part }) => part === 'network');
  const problems = [
    rangeProblem(exported, services, options),
    clusterDomain !== options.get('cluster-domain') && `the old cluster's domain is ${clusterDomain}`,
    network !== undefined &&
      !listOf(options, 'disable').includes('network') &&
      `${nameOf(network.object)} brings a pod network of its own`,
  ].filter(Boolean);
  if (problems.length > 0) {
    const flags = [...fixed.map(([name, value]) => `--${name} ${value}`), ...(network ? ['--disable network'] : [])];
    throw new Error(
      `nothing was imported: ${problems.join('; ')}.\nCreate the new cluster again (balsactl uninstall --clean), and give its first server: ${flags.join(' ')}`,
    );
  }
  for (const [name, value] of fixed.filter(([name, value]) => value !== options.get(name)))
    notes.add(`--${name} is ${options.get(name)} here. Check NetworkPolicies and configuration that name ${value}`);
}

/** The changes of the other settings. */
export function settingChanges(
  exported: ClusterExport,
  fates: Fates,
  services: readonly Service[],
  options: Options,
): SettingChange[] {
  const bounds = [options.get('node-port-range') ?? '', exported.settings.nodePortRange].flatMap((range) =>
    range.split('-').map(Number),
  );
  const ports = [...new Set([...bounds, ...services.flatMap(nodePortsOf)])];
  const parts = ownPartsOf(fates).map(({ part }) => part);
  const wanted = {
    'node-port-range': `${Math.min(...ports)}-${Math.max(...ports)}`,
    disable: [...new Set([...listOf(options, 'disable'), ...parts])].join(','),
    ...(fates.needingTraefik.length > 0 && { 'ingress-controller': 'traefik' }),
  };
  return Object.entries(wanted)
    .filter(([name, value]) => value !== options.get(name))
    .map(([name, value]) => ({ name, value }));
}
