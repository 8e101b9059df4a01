// One run of the Raft simulation. A seed determines a cluster of 1 to 7 members and its faults:
// lost and reordered messages, partitions, crashes, failed fsyncs, clock drift and membership changes.
// The run checks Raft's safety properties, that the clients'
// operations are linearizable, that no election loses one or applies it twice, and that all members
// agree within 20 simulated seconds after the faults end.
import { choose, log, optionsOf, seedsOf } from '../program.ts';
import { Schedule } from './schedule.ts';
import { variants } from './variants.ts';

const options = optionsOf('raft');
const names = variants.map(({ name }) => name);
if (options.variant !== undefined) choose([options.variant], names);
const variant = variants.find(({ name }) => name === options.variant);

const total = { schedules: 0, answered: 0, violations: 0 };
for (const seed of seedsOf(options)) {
  if (++total.schedules % 1000 === 0) log(`${total.schedules} schedules`);
  try {
    total.answered += new Schedule(seed, variant, options.trace ? console.log : undefined).run().answered;
  } catch (error) {
    total.violations++;
    console.log(`seed ${seed}: ${error instanceof Error ? error.stack : error}`);
    console.log(`replay: npm run rig -- raft --seed ${seed}${variant ? ` --variant '${variant.name}'` : ''} --trace`);
    if (!options['keep-going']) break;
  }
}
console.log(`${total.schedules} schedules, ${total.answered} operations answered, ${total.violations} violations`);
process.exitCode = total.violations > 0 ? 1 : 0;
