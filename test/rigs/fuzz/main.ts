// npm run fuzz [-- --minutes N] [-- <target>...]: fuzzes the parsers that read the network, one after the other.
import { parseArgs } from 'node:util';
import { runFuzzer, targets } from './fuzzer.ts';

const { values, positionals } = parseArgs({
  options: { minutes: { type: 'string', default: '10' } },
  allowPositionals: true,
});
const seconds = Math.round(Number(values.minutes) * 60);
if (!(seconds > 0) || positionals.some((name) => !targets.includes(name))) {
  console.error(`usage: npm run fuzz -- [--minutes N] [${targets.join('|')}]...`);
  process.exit(2);
}
for (const target of positionals.length > 0 ? positionals : targets) {
  const { passed, output } = runFuzzer(target, [`-max_total_time=${seconds}`]);
  console.log(
    `${target}: ${passed ? (/Done \d+ runs.*/.exec(output)?.[0] ?? 'no finding') : `FAILED\n${output.slice(-3000)}`}`,
  );
  if (!passed) process.exitCode = 1;
}
