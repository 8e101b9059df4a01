import t from 'tap';
import { skewProblem } from './version-skew.ts';

t.test('nodes may differ as far as an upgrade needs it', async (t) => {
  const allowed = [
    ['agent', '1.4.9', '1.4.0'],
    ['agent', '1.1.0', '1.4.0'],
    ['server', '1.3.0', '1.4.0'],
    ['server', '1.5.0', '1.4.0'],
    ['agent', '0.6.0', '0.7.0'],
    ['server', '0.6.0', '0.7.0'],
    ['agent', '0.5.0', '0.6.0'],
  ] as const;
  for (const [role, theirs, ours] of allowed) t.equal(skewProblem(role, theirs, ours), undefined, `${theirs} ${ours}`);
  const refused = [
    ['agent', '1.5.0', '1.4.0', /1\.5\.0 is too new for a server with 1\.4\.0: upgrade the servers first/],
    ['agent', '1.0.0', '1.4.0', /1\.0\.0 is too old .* at most 3 minor versions older/],
    ['server', '1.2.0', '1.4.0', /at most 1 minor version older/],
    ['agent', '0.5.9', '0.7.0', /0\.5\.9 is too old for a server with 0\.7\.0: upgrade it to 0\.6 first/],
    ['server', '', '0.7.0', /without a version is too old .* to 0\.6 first/],
    ['server', '2.0.0', '1.4.0', /too new/],
  ] as const;
  for (const [role, theirs, ours, problem] of refused) t.match(skewProblem(role, theirs, ours), problem);
});
