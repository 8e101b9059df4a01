// Balsa's backends without an API: writing Services to the kernel, changing one, and connecting through one when there are many.
import { pino } from 'pino';
import { loadNetlink } from '../../../daemon/netlink/netlink.ts';
import { IptablesBackend } from '../../../daemon/proxy/iptables/iptables-backend.ts';
import { NftablesBackend } from '../../../daemon/proxy/nftables/nftables-backend.ts';
import { serviceRules } from '../../../daemon/proxy/service-port-rules.ts';
import type { RuleBackend, ServicePortRule, ServiceRules } from '../../../daemon/proxy/service-rules.ts';
import { type ServiceFixture, serviceOf, sliceOf } from '../../integration/network/lab/fixtures.ts';
import { Lab, nodeIp, podCidr } from '../../integration/network/lab/lab.ts';
import type { Scope } from '../common/clean-up.ts';
import { figure, printHeader, printRow } from '../common/markdown.ts';
import { sized } from '../common/size.ts';

const endpointsPerService = 3;
const secondsOfConnecting = sized(3, 1);
const changes = sized(20, 2);
const serviceCounts = sized([100, 1000, 5000], [10]);
const logger = pino({ level: 'silent' });
const topology = { nodeName: 'node0', zone: '', nodeIps: [nodeIp] };

function services(count: number): Map<string, ServicePortRule> {
  const ports = new Map<string, ServicePortRule>();
  for (let index = 0; index < count; index++) {
    const clusterIp = `10.${96 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;
    // The last one is real; the others lead to pods that are not there.
    const pods =
      index === count - 1 ? [0, 1, 2] : Array.from({ length: endpointsPerService }, (_, n) => n + (index % 80) * 3);
    const fixture: ServiceFixture = { name: `s${index}`, spec: { clusterIP: clusterIp }, pods };
    for (const rule of serviceRules(serviceOf(fixture), [sliceOf(fixture)], topology)) ports.set(rule.key, rule);
  }
  return ports;
}

/** The same with another endpoint behind one Service. */
function changed(rules: ServiceRules, round: number): ServiceRules {
  const ports = new Map(rules.ports);
  const fixture: ServiceFixture = { name: 's5', spec: { clusterIP: '10.96.0.5' }, pods: [round % 200, 201, 202] };
  for (const rule of serviceRules(serviceOf(fixture), [sliceOf(fixture)], topology)) ports.set(rule.key, rule);
  return { ports };
}

async function milliseconds(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

const median = (values: number[]) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)]!;

const options = { logger, clusterPodCidrs: [podCidr], nodeIps: [nodeIp], families: ['ip' as const] };
const backends = {
  nftables: () => new NftablesBackend({ ...options, netlink: loadNetlink() }),
  'iptables-legacy': () => new IptablesBackend({ ...options, variant: 'legacy' }),
  'iptables-nft': () => new IptablesBackend({ ...options, variant: 'nft' }),
} satisfies Record<string, () => RuleBackend>;

type BackendName = keyof typeof backends;
export const backendNames = Object.keys(backends) as BackendName[];

export async function printBackends(scope: Scope, names: readonly BackendName[]): Promise<void> {
  const lab = await Lab.create(3);
  scope.teardown(() => lab.stop());
  const direct = await lab.pods[0]!.rate(Lab.podIp(1), 8080, secondsOfConnecting);
  printHeader([
    'backend',
    'Services',
    'write all, ms',
    'change one, ms',
    'connections per second',
    'connection p99, ms',
    'failed',
  ]);
  const connectionCells = ({ perSecond, high, failed }: typeof direct): string[] => [
    figure(perSecond),
    high === undefined ? '' : figure(high),
    String(failed),
  ];
  printRow(['directly to a pod', '', '', '', ...connectionCells(direct)]);
  for (const name of names) {
    for (const count of serviceCounts) {
      const backend = backends[name]();
      const rules = { ports: services(count) };
      const all = await milliseconds(() => backend.sync(rules));
      const ones: number[] = [];
      for (let round = 0; round < changes; round++)
        ones.push(await milliseconds(() => backend.sync(changed(rules, round))));
      const lastIp = [...rules.ports.values()].at(-1)!.clusterIp;
      const rate = await lab.pods[0]!.rate(lastIp, 80, secondsOfConnecting);
      printRow([name, figure(count), figure(all), figure(median(ones)), ...connectionCells(rate)]);
      await backend.cleanup();
    }
  }
}
