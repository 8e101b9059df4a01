import { mockDate } from '../../../../daemon/lib/testing/mock-date.ts';
import { BalsaControlPlane } from './balsa.ts';
import { type Checkpoint, ScenarioCluster } from './cluster.ts';
import { newerStates } from './newer.ts';
import type { Scenario } from './scenario.ts';
import { stateDifferences } from './state.ts';

/** Runs a scenario on our control plane, and returns each unintended difference from upstream's states, where it first shows. */
export async function replay(scenario: Scenario, upstream: readonly Checkpoint[]): Promise<string[]> {
  const controlPlane = new BalsaControlPlane();
  const restoreDate = mockDate(controlPlane.clock);
  const ours = await ScenarioCluster.run(scenario, controlPlane).finally(restoreDate);
  const known = [...(scenario.known ?? []), ...newerStates.filter(({ title }) => title?.test(scenario.title) ?? true)];
  const seen = new Set<string>();
  const lines: string[] = [];
  for (let index = 0; index < Math.max(1, ours.length, upstream.length); index++) {
    const [own, theirs] = [ours[index], upstream[index]];
    if (own === undefined || own[0] !== theirs?.[0])
      return [
        ...lines,
        `step "${own?.[0]}" is "${theirs?.[0]}" in the recording: npm run rig -- differential renews it`,
      ];
    for (const difference of stateDifferences(own[1], theirs[1])) {
      const line = `${own[0]}: ${difference}`;
      if (seen.has(difference) || known.some((one) => one.line.test(line))) continue;
      seen.add(difference);
      lines.push(line);
    }
  }
  return lines;
}
