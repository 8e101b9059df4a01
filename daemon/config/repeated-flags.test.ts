import { Command } from 'commander';
import t from 'tap';
import { addConfigOptions } from './config.ts';
import { kebab, optionRows } from './options.ts';
import { warnOfReplacedFlags } from './repeated-flags.ts';

/** Returns the value of a repeated flag, followed by the warnings. */
function repeat(name: string, ...values: string[]): string[] {
  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  const program = new Command();
  const command = addConfigOptions(program.command('install'), warn);
  warnOfReplacedFlags(program, warn);
  program.parse(['install', ...values.flatMap((value) => [`--${kebab(name)}`, value])], { from: 'user' });
  return [command.opts()[name], ...warnings];
}

const warning = (subject: string): string => `${subject} is given more than once: only the last value is used`;

t.test('no flag drops a value silently', async (t) => {
  for (const { name, kind } of optionRows) {
    const addsUp = (kind === 'list' || kind === 'map') && name !== 'role';
    t.strictSame(repeat(name, 'a', 'b'), addsUp ? ['a,b'] : ['b', warning(`--${kebab(name)}`)], name);
  }
});

t.test('the same value again, or an empty list, changes nothing', async (t) => {
  t.strictSame(repeat('apiPort', '1', '1'), ['1']);
  t.strictSame(repeat('role', 'agent', 'agent'), ['agent']);
  t.strictSame(repeat('tlsSan', 'a,b', '', 'b, c'), ['a,b,c']);
});

t.test('a key has one value', async (t) => {
  t.strictSame(repeat('evictionHard', 'a<1,b<2', 'a<3'), ['b<2,a<3', warning('--eviction-hard a')]);
  t.strictSame(repeat('oidcRequiredClaim', 'a=1', 'b=2', 'a=3'), ['b=2,a=3', warning('--oidc-required-claim a')]);
});

t.test('an overridden AlwaysAllow does not open the API', async (t) => {
  t.strictSame(repeat('authorizationMode', 'AlwaysAllow', 'Node', 'RBAC'), [
    'Node,RBAC',
    warning('--authorization-mode'),
  ]);
});
