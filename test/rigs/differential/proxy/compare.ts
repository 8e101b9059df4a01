import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostPort } from '../../../../daemon/lib/host-port.ts';
import { cidrsContain, isIpv6 } from '../../../../daemon/lib/ip.ts';
import type { RuleBackend } from '../../../../daemon/proxy/service-rules.ts';
import { ServiceTable } from '../../../../daemon/proxy/service-table.ts';
import { Lab, outsideIp } from '../../../integration/network/lab/lab.ts';
import { type Expected, observe, type ProxyUnderTest, silence } from './probes.ts';
import { addresses, type Family, generateServices, topology } from './services.ts';

export const recordingPath = join(import.meta.dirname, '../recorded/kube-proxy.jsonl');

function balsaProxy(backend: RuleBackend): ProxyUnderTest {
  const table = new ServiceTable(topology);
  return {
    async apply(services) {
      for (const { service, slices } of services) {
        table.setService(service);
        for (const slice of slices) table.setSlice(slice);
      }
      await backend.sync(table.rules());
    },
    localEndpoints: async (port) => table.healthChecks().find((check) => check.port === port)?.localEndpoints,
  };
}

const clientAddresses = {
  IPv4: { pod0: Lab.podIp(0), outside: outsideIp },
  IPv6: { pod0: Lab.podIp6(0), outside: '2001:db8::100' },
};

/** Returns the probes that kube-proxy lets past source ranges: at the node port, and in an IP family that has no range. */
function closedByBalsaOnly(seed: number): string[] {
  return generateServices(seed).flatMap(({ service: { spec, status } }) => {
    const ranges = (spec.loadBalancerSourceRanges ?? []).map((range) => range.trim());
    if (ranges.length === 0) return [];

    const { port, nodePort, protocol } = spec.ports![0]!;
    const probe = (client: string, host: string, port: number) =>
      `${seed}: ${client} to ${hostPort(host, port)}/${protocol}`;
    const atNodePort = (spec.ipFamilies as Family[]).flatMap((family) =>
      Object.entries(clientAddresses[family])
        .filter(([, address]) => !cidrsContain(ranges, address))
        .map(([client]) => probe(client, addresses[family].node, nodePort!)),
    );
    const withoutRange = status!
      .loadBalancer!.ingress!.filter(
        ({ ip, ipMode }) => ipMode !== 'Proxy' && !ranges.some((range) => isIpv6(range) === isIpv6(ip)),
      )
      .flatMap(({ ip }) => ['node', 'pod0', 'outside'].map((client) => probe(client, ip!, port)));
    return [...atNodePort, ...withoutRange];
  });
}

/** Returns a line for each probe that fares otherwise under `backend` than under kube-proxy. `lab` has been through `prepareLab`. */
export async function differencesFromKubeProxy(
  lab: Lab,
  backend: RuleBackend,
  path: string = recordingPath,
): Promise<string[]> {
  const lines = readFileSync(path, 'utf8').trim().split('\n');
  const expected: Expected = Object.fromEntries(lines.map((line) => JSON.parse(line)));
  const seeds = [...new Set(Object.keys(expected).map((probe) => Number.parseInt(probe, 10)))];
  for (const probe of seeds.flatMap(closedByBalsaOnly)) if (probe in expected) expected[probe] = [silence];
  const outcomes = await observe(lab, balsaProxy(backend), seeds, expected).finally(() => backend.cleanup());
  return Object.keys({ ...expected, ...outcomes })
    .filter((probe) => !expected[probe]?.includes(outcomes[probe]!))
    .map((probe) => `${probe}: ${outcomes[probe]}; kube-proxy: ${expected[probe]?.join(' or ')}`);
}
