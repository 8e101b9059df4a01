import { KeyedSemaphore } from '../../../../daemon/lib/semaphore.ts';
import type { Part } from '../pair.ts';
import { ScenarioCluster } from './cluster.ts';
import { writeCheckpoints } from './recording.ts';
import { replay } from './replay.ts';
import { loadScenarios, type ScenarioPart } from './scenario.ts';
import { upstreamControlPlane } from './upstream.ts';

/** They spend most of their time waiting. */
const scenariosAtOnce = 4;

/** Runs scenarios on upstream's control plane, records its states, and compares ours with them. */
export const compareScenarios =
  (part: ScenarioPart): Part =>
  async ({ only, directory, report }) => {
    const all = await loadScenarios(part);
    const wanted = all.filter(({ title }) => only.test(title));
    const limit = new KeyedSemaphore(scenariosAtOnce);
    const results = await Promise.allSettled(
      wanted.map((scenario) =>
        limit.run(part, undefined, () => ScenarioCluster.run(scenario, upstreamControlPlane(directory))),
      ),
    );
    // Ours run one at a time, because each sets the date of the process.
    for (const [index, result] of results.entries()) {
      const scenario = wanted[index]!;
      if (result.status === 'rejected') {
        report.add(scenario.title, [`failed on upstream: ${result.reason}`]);
        continue;
      }
      if (process.env['BALSA_SCENARIO_SEEDS'] === undefined) writeCheckpoints(scenario, result.value, all);
      report.add(scenario.title, await replay(scenario, result.value).catch((error: unknown) => [`failed: ${error}`]));
    }
  };
