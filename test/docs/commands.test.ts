import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { program as balsactl } from '../../ctl/program.ts';
import { isK3sRole } from '../../daemon/config/k3s/settings.ts';
import { kebab, type OptionRow, optionRows } from '../../daemon/config/options.ts';
import { parseOption } from '../../daemon/config/parse.ts';
import { balsadCommand } from '../../daemon/node/command-line.ts';
import { rigs } from '../rigs/table.ts';
import { commandLinesOf } from './command-lines.ts';
import { hintChecker } from './hints.ts';
import { type Page, pages, parsePage, projectFiles, root } from './pages.ts';

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const helpOf = (program: string, file: string) =>
  execFileSync(program, [join(root, file), '--help'], { encoding: 'utf8', env: { PATH: process.env['PATH'] } });

/** Adds the flags that a help text lists. */
function withHelp(command: Command, help: string): Command {
  for (const [, flags = ''] of help.matchAll(/^ {2}((?:-\w, )?--[\w-]+(?: <\S+>)?)/gm)) command.option(flags);
  return command;
}

const balsad = balsadCommand(
  () => {},
  () => {},
);
// install.sh passes what it does not know to `balsactl install`.
const installScript = withHelp(new Command('install.sh').argument('<archive>'), helpOf('sh', 'deploy/install.sh'));
for (const { flags, long } of balsactl.commands.find((command) => command.name() === 'install')!.options)
  if (long !== '--root' && !installScript.options.some((own) => own.long === long)) installScript.option(flags);

const isPlaceholder = (word: string) => /<.*>|\.\.\.|\$|^[A-Z]+$/.test(word);
const rowOf = new Map<string, OptionRow>(optionRows.map((row) => [`--${kebab(row.name)}`, row]));

function valueProblem(flag: string, value: string | undefined): string | undefined {
  const row = rowOf.get(flag);
  if (row === undefined || value === undefined || isPlaceholder(value)) return undefined;
  try {
    for (const choice of value.split('|')) parseOption(row, flag, choice);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** What a commander program does not know of these words. They may be a synopsis: `[--optional]`, `one|other`, `<any>`. */
function problemWith(command: Command, words: readonly string[]): string | undefined {
  const [first, ...rest] = words;
  const word = first?.replace(/^\[+|\]+$/g, '');
  if (word === undefined || word === '--') return undefined;
  // The flags of k3s follow.
  if (isK3sRole(word) && ['balsad', 'install', 'install.sh'].includes(command.name())) return undefined;
  if (/^-[-\w]/.test(word)) return flagProblem(command, word, rest);
  if (command.commands.length === 0 || isPlaceholder(word)) {
    const isExpected = command.registeredArguments.length > 0 || isPlaceholder(word) || /[[\]]/.test(first!);
    return isExpected ? problemWith(command, rest) : `${command.name()} takes no argument ${word}`;
  }
  if (word === 'help' && command === balsactl) return problemWith(command, rest);
  const named = word.split('|').map((name) => command.commands.find((sub) => sub.name() === name));
  if (named.includes(undefined)) return `${command.name()} has no command ${word}`;
  return named.map((sub) => problemWith(sub!, rest)).find((problem) => problem !== undefined);
}

function flagProblem(command: Command, word: string, rest: readonly string[]): string | undefined {
  const [name = '', attached] = word.split(/=(.*)/);
  const options = [command, command.parent, command.parent?.parent].flatMap((each) => each?.options ?? []);
  // `-n|-A` is a choice, and `-it` two flags.
  const flags = name.split('|').flatMap((flag) => (flag[1] === '-' ? flag : [...flag.slice(1)].map((c) => `-${c}`)));
  const found = flags.map((flag) => options.find(({ long, short }) => flag === long || flag === short));
  if (found.includes(undefined) && name !== '--help') return `${command.name()} has no flag ${name}`;
  const takesNext = found.at(-1)?.required === true && attached === undefined;
  const value = takesNext ? rest[0]?.replace(/\]+$/, '') : attached;
  // The --role of a grant is a role of RBAC, not balsad's option.
  const problem = command.name() === 'grant' ? undefined : valueProblem(name, value);
  return problem ?? problemWith(command, takesNext ? rest.slice(1) : rest);
}

const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };

function rigProblem([name, ...words]: readonly string[]): string | undefined {
  if (name === undefined || isPlaceholder(name)) return undefined;
  const rig = rigs.find((one) => one.name === name);
  if (rig === undefined) return `there is no rig ${name}`;
  const flags = words.flatMap((word) => /^--([\w-]+)/.exec(word)?.[1] ?? []);
  const unknown = flags.find((flag) => flag !== 'help' && !(flag in rig.options));
  return unknown && `${name} has no flag --${unknown}`;
}

function npmProblem(words: readonly string[]): string | undefined {
  const plain = words.map((word) => word.replace(/^\[+|\]+$/g, '')).filter((word) => word !== '-s');
  const name = plain[0] === 'run' ? plain[1] : ['start', 'test'].find((alias) => alias === plain[0]);
  if (name === undefined || isPlaceholder(name)) return undefined;
  const script = scripts[name];
  if (script === undefined) return `package.json has no script ${name}`;
  const passed = plain.includes('--') ? plain.slice(plain.indexOf('--') + 1) : [];
  if (name === 'start') return problemWith(balsad, passed);
  if (name === 'rig') return rigProblem(passed);
  // The other scripts parse their flags as they run, so all that can be checked is that their source names them.
  // The script of npm test only loads the runner.
  const file = /\S+\.(ts|mjs)\b/.exec(script)?.[0].replace('scripts/test.mjs', 'scripts/test/main.ts');
  if (file === undefined || name === 'bench') return undefined;
  const unknown = passed.flatMap((word) => /^--([\w-]+)/.exec(word)?.[1] ?? []).find((f) => !read(file).includes(f));
  return unknown === undefined ? undefined : `${file} has no flag --${unknown}`;
}

const checks = new Map<string, (words: readonly string[]) => string | undefined>([
  ['balsactl', (words) => problemWith(balsactl, words)],
  ['balsad', (words) => problemWith(balsad, words)],
  ['install.sh', (words) => problemWith(installScript, words)],
  ['npm', npmProblem],
]);

const problemsOf = (page: Page): string[] =>
  commandLinesOf(page).flatMap(({ at, words: [program = '', ...words] }) => {
    const problem = checks.get(basename(program, '.js'))?.(words);
    return problem === undefined ? [] : `${at}: ${problem}`;
  });

t.test('wrong commands are found', async (t) => {
  const wrong = {
    '`balsactl snapshot take x`': 'snapshot has no command take',
    '`balsactl member list\\|evict`': 'member has no command list|evict',
    '`balsactl token create [--life 1h]`': 'create has no flag --life',
    '`balsactl status all`': 'status takes no argument all',
    '    $ true && sudo A=b node dist/balsactl.js exec -itx pod': 'exec has no flag -itx',
    '    balsad --max-pods 5 \\\n      --min-pods 1  # a comment': 'balsad has no flag --min-pods',
    '`balsad quit`': 'balsad has no command quit',
    '`balsad --proxy-mode=ebpf`': '--proxy-mode: "ebpf" is not one of auto, nftables, iptables, ipvs',
    '`sh install.sh <the archive> --join a --sha256 b --sha1 c`': 'install.sh has no flag --sha1',
    '`npm run -s nothing`': 'package.json has no script nothing',
    '`npm run rig -- dns --seed 1`': 'dns has no flag --seed',
    '`npm start -- --tidy`': 'balsad has no flag --tidy',
    '`npm run package -- --with-deno`': 'scripts/package.mjs has no flag --with-deno',
  };
  for (const [markdown, problem] of Object.entries(wrong))
    t.strictSame(problemsOf(parsePage('x.md', markdown)), [`x.md:1: ${problem}`]);
});

t.test('every command of balsactl, balsad, install.sh and npm exists, with its flags', async (t) => {
  t.strictSame(pages.flatMap(problemsOf), []);
});

t.test('the workflows and issue templates name only commands that exist', async (t) => {
  const files = projectFiles('.github');
  const commandsOf = (file: string) => read(file).match(/\b(npm run|balsactl|balsad) [^`\n]*/g) ?? [];
  t.ok(files.flatMap(commandsOf).includes('npm run test:all'));
  for (const file of files)
    t.strictSame(
      problemsOf(
        parsePage(
          file,
          commandsOf(file)
            .map((line) => `\`${line}\``)
            .join('\n'),
        ),
      ),
      [],
    );
});

t.test('every flag that a guide names on its own exists', async (t) => {
  const flagsOf = (command: Command): string[] => [
    ...command.options.flatMap(({ long }) => long ?? []),
    ...command.commands.flatMap(flagsOf),
  ];
  const ofOtherPrograms = [
    ...['--set', '--out', '--no-build'],
    // kube-apiserver and kube-controller-manager
    ...['--advertise-address', '--api-audiences', '--service-node-port-range', '--feature-gates', '--runtime-config'],
    ...['--tls-cert-file', '--tls-private-key-file'],
    ...['--leader-elect-resource-name', '--allocate-node-cidrs', '--cluster-cidr'],
  ];
  const known = new Set([...[balsad, balsactl, installScript].flatMap(flagsOf), ...ofOtherPrograms]);
  const unknown = pages
    .filter(({ path }) => path === 'README.md' || path.startsWith('docs/guide/'))
    .flatMap(({ inlineCode }) => inlineCode)
    .filter(({ text }) => /^--[\w-]+\w( |$)/.test(text) && !known.has(text.split(' ')[0]!));
  t.strictSame(unknown, []);
});

const flagsOfDockerAndKubectl = ['--platform', '--docker-server', '--from-file', '--stop-timeout'];
const hintProblems = hintChecker(
  [balsactl, balsad],
  [...installScript.options.flatMap(({ long }) => long ?? []), ...flagsOfDockerAndKubectl],
);

t.test('wrong hints are found', async (t) => {
  for (const [source, problem] of Object.entries({
    "'see balsactl node list'": 'node has no command list',
    "'run balsactl drain, and wait'": 'balsactl has no command drain',
    "'balsactl status shows it; balsactl why pod/a -A'": 'why has no flag -A',
    "'run balsad rejoin <server> --force'": 'rejoin has no flag --force',
    "'balsactl config set max-pods=5'": 'config set cannot change max-pods',
    "'repeat it with --really'": 'no command has the flag --really',
    "'kubectl restart web'": 'kubectl has no command restart',
  }))
    t.strictSame(hintProblems(source), [`1: ${problem}`]);
});

t.test('every message in the source names only commands and flags that exist', async (t) => {
  const files = ['daemon', 'ctl', 'console', 'sdk', 'bin', 'deploy']
    .flatMap((folder) => projectFiles(folder))
    .filter((file) => /\.(tsx?|js|sh)$|^(deploy|bin)\/[^.]+$/.test(file) && !/\.test\.|\/testing\//.test(file));
  t.ok(files.includes('daemon/config/help/habits.ts'));
  t.strictSame(
    files.flatMap((file) => hintProblems(read(file)).map((problem) => `${file}:${problem}`)),
    [],
  );
});
