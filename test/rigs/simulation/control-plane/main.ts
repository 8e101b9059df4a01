/** `npm run simulate:control-plane`; docs/internals/testing.md has the options. */
import { parseArgs } from 'node:util';
import { loadSimulation } from './load.ts';
import { variants } from './variants.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    from: { type: 'string' },
    minutes: { type: 'string' },
    workload: { type: 'string' },
    variant: { type: 'string' },
    trace: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
  },
});

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function numberOf(option: 'seed' | 'seeds' | 'from' | 'minutes'): number | undefined {
  const text = values[option];
  if (text === undefined) return undefined;
  return /^[1-9]\d*$/.test(text) ? Number(text) : refuse(`--${option} takes a positive whole number`);
}

const variant = variants.find(({ name }) => name === values.variant);
if (values.variant !== undefined && !variant) refuse(`the variants are ${variants.map(({ name }) => name).join(', ')}`);
const first = numberOf('seed') ?? numberOf('from') ?? variant?.from ?? 1;
const count = values.seed ? 1 : (numberOf('seeds') ?? (values.minutes ? Infinity : 100));
const deadline = performance.now() + (numberOf('minutes') ?? Infinity) * 60_000;
const options = {
  workload: values.workload ?? variant?.workload,
  invariant: variant?.breaks,
  trace: values.trace ? console.log : undefined,
};
const sameOptions = (['workload', 'variant'] as const).map((name) =>
  values[name] ? ` --${name} ${values[name]}` : '',
);

const { Simulation } = await loadSimulation(variant);
const total = { runs: 0, writes: 0, violations: 0 };
for (let seed = first; seed < first + count && performance.now() < deadline; seed++) {
  const { violation, writes, digest } = await new Simulation(seed, options).run();
  total.runs++;
  total.writes += writes;
  console.log(`seed ${seed}: ${violation ?? `ok, ${writes} writes, digest ${digest}`}`);
  if (violation === undefined) continue;
  total.violations++;
  console.log(`replay: npm run simulate:control-plane -- --seed ${seed}${sameOptions.join('')} --trace`);
  if (!values['keep-going']) break;
}
console.log(`${total.runs} runs, ${total.writes} writes, ${total.violations} violations`);
process.exitCode = total.violations > 0 ? 1 : 0;
