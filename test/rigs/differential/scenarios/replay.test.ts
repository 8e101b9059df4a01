// Holds our scheduler and controllers to upstream's recorded states. An argument selects scenarios by a pattern.

import t from 'tap';
import { sampleInCi } from '../../../harness/short-form.ts';
import { readCheckpoints } from './recording.ts';
import { replay } from './replay.ts';
import { loadScenarios, scenarioParts } from './scenario.ts';

t.setTimeout(1_800_000);
const only = new RegExp(process.argv[2] ?? '');

for (const part of scenarioParts) {
  const scenarios = (await loadScenarios(part)).filter(({ title }) => only.test(title));
  for (const scenario of sampleInCi(scenarios, 3)) {
    const differences = await replay(scenario, readCheckpoints(scenario)).catch((error) => [error.stack]);
    t.ok(differences.length === 0, scenario.title, { differences, at: null, stack: '' });
  }
}
