import assert from 'node:assert/strict';
import { CommanderError } from 'commander';
import t from 'tap';
import { balsactlCommands } from '../../daemon/config/help/balsactl-commands.ts';
import { balsadExamples } from '../../daemon/config/help/balsad.ts';
import { balsadCommand, readCommandLine } from '../../daemon/node/command-line.ts';
import { pathOf, withDescendants } from '../command-line/command-tree.ts';
import { withKubectlForms } from '../commands/kubectl-forms.ts';
import { tell } from '../output/output.ts';
import { program } from '../program.ts';
import { examples } from './examples.ts';
import { argumentsOf } from './testing/example-words.ts';

const leaves = withDescendants(program).filter(({ commands }) => commands.length === 0);
const balsad = balsadCommand(
  () => {},
  () => {},
);
process.env['KUBECONFIG'] = '/dev/null';

interface Outcome {
  readonly printed: string;
  readonly command?: string;
  readonly flags?: Record<string, unknown>;
}

// Every command is parsed, and none runs.
let parsed: Omit<Outcome, 'printed'> = {};
for (const leaf of leaves)
  leaf.action(() => {
    parsed = { command: pathOf(leaf).join(' '), flags: leaf.optsWithGlobals() };
  });

/** Returns what `parse` prints. Both parsers print before they first wait. */
async function outcomeOf(parse: () => unknown): Promise<Outcome> {
  parsed = {};
  const writes = [t.capture(process.stdout, 'write'), t.capture(process.stderr, 'write')];
  const parsing = (async () => parse())();
  const printed = writes.flatMap((each) => each.args()).join('');
  for (const each of writes) each.restore();
  await parsing.catch((error: unknown) => {
    if (!(error instanceof CommanderError)) throw error;
  });
  return { printed, ...parsed };
}

const atBalsactl = (line: string): Promise<Outcome> =>
  outcomeOf(() => program.parseAsync(withKubectlForms(program, line.split(' '))));
const atBalsad = (line: string): Promise<Outcome> => outcomeOf(() => readCommandLine(line.split(' '), () => {}));

t.test('the help lists every command once, beginning with status and why', async (t) => {
  const listed = Object.values(balsactlCommands).flatMap(Object.keys);
  t.strictSame(listed.sort(), program.commands.map((each) => each.name()).sort());
  t.match((await atBalsactl('--help')).printed, /cluster\.\n\n[^\n]+:\n {2}status .*\n {2}why /);
  t.match((await atBalsactl('help node drain')).printed, /^Usage: balsactl node drain .*\nExamples:\n/s);
});

t.test('every command has examples that its parser accepts', async (t) => {
  t.strictSame(Object.keys(examples).sort(), leaves.map((leaf) => pathOf(leaf).join(' ')).sort());
  for (const [name, list] of Object.entries(examples))
    for (const [, line] of list) assert.equal((await atBalsactl(argumentsOf(line).join(' '))).command, name, line);
  t.strictSame(
    Object.keys(balsadExamples),
    withDescendants(balsad).map((each) => each.name()),
  );
  for (const [, line] of Object.values(balsadExamples).flat())
    t.equal((await outcomeOf(() => readCommandLine(argumentsOf(line), () => {}))).printed, '', line);
});

t.test('all help fits the terminal', async (t) => {
  balsad.setOptionValue('helpAll', true);
  for (const width of [60, 80]) {
    const lines = [program, balsad].flatMap(withDescendants).flatMap((command) =>
      command
        .configureOutput({ getOutHelpWidth: () => width })
        .helpInformation()
        .split('\n'),
    );
    t.strictSame(
      lines.filter((line) => line.length > width),
      [],
    );
  }
});

t.test('balsad --help shows twenty options, and --help-all the others too', async (t) => {
  const flagsOf = async (line: string) => (await atBalsad(line)).printed.match(/(?<=^ {2})--(?!help)[\w-]+/gm);
  t.equal((await flagsOf('--help'))?.length, 20);
  // `--join-port` is only refused.
  const unlisted = ['--help-all', '--version', '--join-port'];
  const all = balsad.options.map(({ long }) => long).filter((flag) => !unlisted.includes(flag));
  t.strictSame((await flagsOf('--help-all'))?.sort(), all.sort());
  t.match((await atBalsactl('install --help-all')).printed, /^ {2}--oidc-client-id/m);
  for (const line of ['help agent', 'agent --help']) t.match((await atBalsad(line)).printed, /^Usage: balsad agent/);
});

t.test('every command of kubectl and k3s works, or points the way', async (t) => {
  const typed = `create expose run set explain get edit delete rollout scale autoscale certificate cluster-info top cordon uncordon
    drain taint describe logs attach exec port-forward proxy cp auth debug events diff apply patch replace wait kustomize label
    annotate completion alpha api-resources api-versions config kuberc plugin config:use-context config:view
    server agent kubectl crictl ctr check-config token:generate token:rotate etcd-snapshot etcd-snapshot:ls etcd-snapshot:prune
    secrets-encrypt:reencrypt certificate:rotate certificate:check backup restore node:list node:delete status`;
  for (const line of typed.split(/\s+/))
    for (const at of [atBalsactl, atBalsad]) {
      const { printed } = await at(`${line.replace(':', ' ')} --help`);
      assert.match(
        printed,
        new RegExp(`^Usage: \\w+ ${line}|\\nhint: .*(use|run|with) (balsactl|kubectl) [a-z]`),
        line,
      );
    }
  for (const at of [atBalsactl, atBalsad]) t.match((await at('version')).printed, /^\d+\.\d+\.\d+/);
  for (const [line, hint] of Object.entries({
    '-n shop drain node-1': 'use balsactl node drain',
    'create secret generic a --from-literal=a=b': 'use kubectl create, with the same arguments\n',
    stauts: 'did you mean balsactl status?',
    'token rm a': 'use balsactl token create|list|delete',
    'status -n shop': 'for one namespace, use balsactl why',
    constructor: 'balsactl --help',
  }))
    t.match((await atBalsactl(line)).printed, `\nhint: ${hint}`);
  t.match((await atBalsad('--join a abc123.secret')).printed, /^error: unknown command\n/);
});

t.test('flags may come before the command, and old spellings stay', async (t) => {
  for (const [line, command, flags] of [
    ['-n status get pods', 'get', { namespace: 'status' }],
    ['--context c -nshop rollout -o json status deploy/web', 'rollout status', { namespace: 'shop', context: 'c' }],
    ['--namespace=shop exec web -- ls -n x', 'exec', { namespace: 'shop' }],
    ['config -o yaml', 'config list', { output: 'yaml' }],
    ['node drain a --timeout 5m', 'node drain', { timeout: 300 }],
    ['node drain a --seconds 7', 'node drain', { seconds: 7 }],
    ['node remove a --timeout 0', 'node remove', { timeout: 0 }],
    ['node remove a --drain-seconds 0', 'node remove', { drainSeconds: 0 }],
  ] as const)
    t.hasStrict(await atBalsactl(line), { command, flags }, line);
});

t.test("Balsa's own commands take -o yaml", async (t) => {
  const others =
    /^(get|describe|explain|apply|edit|label|annotate|delete|run|scale|rollout|exec|attach|port-forward|logs|events|top|completion|console)$/;
  const lacking = leaves.filter(({ options }) => !options.some(({ argChoices }) => argChoices?.includes('yaml')));
  t.strictSame(
    lacking.map(pathOf).filter(([name = '']) => !others.test(name)),
    [],
  );
  const { printed } = await outcomeOf(() => [1n, 2n ** 64n - 1n].map((id) => tell({ output: 'yaml' }, 'text', { id })));
  t.equal(printed, '---\nid: 1\n---\nid: 18446744073709551615\n');
});
