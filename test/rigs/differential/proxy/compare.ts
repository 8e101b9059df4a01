import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { RuleBackend } from '../../../../daemon/proxy/service-rules.ts';
import { ServiceTable } from '../../../../daemon/proxy/service-table.ts';
import type { Lab } from '../../../integration/network/lab/lab.ts';
import { type Expected, observe, type ProxyUnderTest } from './probes.ts';
import { topology } from './services.ts';

export const recordingPath = fileURLToPath(new URL('../recorded/kube-proxy.jsonl', import.meta.url));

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

/** Returns a line for each probe that fares otherwise under `backend` than under kube-proxy. `lab` has been through `prepareLab`. */
export async function differencesFromKubeProxy(
  lab: Lab,
  backend: RuleBackend,
  path: string = recordingPath,
): Promise<string[]> {
  const lines = readFileSync(path, 'utf8').trim().split('\n');
  const expected: Expected = Object.fromEntries(lines.map((line) => JSON.parse(line)));
  const seeds = [...new Set(Object.keys(expected).map((probe) => Number.parseInt(probe, 10)))];
  const outcomes = await observe(lab, balsaProxy(backend), seeds, expected).finally(() => backend.cleanup());
  return Object.keys({ ...expected, ...outcomes })
    .filter((probe) => !expected[probe]?.includes(outcomes[probe]!))
    .map((probe) => `${probe}: ${outcomes[probe]}; kube-proxy: ${expected[probe]?.join(' or ')}`);
}
