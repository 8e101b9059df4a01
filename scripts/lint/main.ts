// npm run lint [-- <check>...]: runs the checks of checks.ts, all of them even when one fails.
import { projectRoot } from '../lib/project-files.ts';
import { checks } from './checks.ts';

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(checks);
const unknown = names.filter((name) => !Object.hasOwn(checks, name));
if (unknown.length > 0) {
  console.error(`unknown check ${unknown.join(', ')}; there are: ${Object.keys(checks).join(', ')}`);
  process.exit(2);
}
for (const name of names) {
  const began = performance.now();
  const problems = checks[name]!(projectRoot);
  const seconds = ((performance.now() - began) / 1000).toFixed(1);
  console.log([`${problems.length === 0 ? '  ok  ' : 'FAILED'} ${name} (${seconds} s)`, ...problems].join('\n'));
  if (problems.length > 0) process.exitCode = 1;
}
