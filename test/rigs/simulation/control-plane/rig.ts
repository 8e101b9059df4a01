import { choose, optionsOf, seedsOf } from '../../program.ts';
import { loadSimulation } from './load.ts';
import { variants } from './variants.ts';

const options = optionsOf('control-plane');
const names = variants.map(({ name }) => name);
if (options.variant !== undefined) choose([options.variant], names);
const variant = variants.find(({ name }) => name === options.variant);
const settings = {
  workload: options.workload ?? variant?.workload,
  invariant: variant?.breaks,
  trace: options.trace ? console.log : undefined,
};
const sameOptions = (['workload', 'variant'] as const).map((name) =>
  options[name] ? ` --${name} ${options[name]}` : '',
);

const { Simulation } = await loadSimulation(variant);
const total = { runs: 0, writes: 0, violations: 0 };
for (const seed of seedsOf(options)) {
  const { violation, writes, digest } = await new Simulation(seed, settings).run();
  total.runs++;
  total.writes += writes;
  console.log(`seed ${seed}: ${violation ?? `ok, ${writes} writes, digest ${digest}`}`);
  if (violation === undefined) continue;
  total.violations++;
  console.log(`replay: npm run rig -- control-plane --seed ${seed}${sameOptions.join('')} --trace`);
  if (!options['keep-going']) break;
}
console.log(`${total.runs} runs, ${total.writes} writes, ${total.violations} violations`);
process.exitCode = total.violations > 0 ? 1 : 0;
