import { spawnSync } from 'node:child_process';
import t from 'tap';

const program = `const { confirm } = await import('${new URL('./confirm.ts', import.meta.url)}');
await confirm('Delete?', '--force').then(() => console.log('deleted'), (error) => console.log(error.message));`;
const ask = '"$NODE" --input-type=module -e "$PROGRAM"';
const env = { PATH: process.env['PATH'], NODE: process.execPath, PROGRAM: program };

const outputOf = (command: string, args: string[], input: string): string =>
  spawnSync(command, args, { env, input, encoding: 'utf8' }).stdout;
const onTerminal = (line: string, input: string): string => outputOf('script', ['-qec', line, '/dev/null'], input);

t.test('only a yes on a terminal goes on', async (t) => {
  t.match(onTerminal(ask, ' Yes\n'), /Delete\? \[y\/N\] .*deleted/s);
  t.match(onTerminal(ask, '\n'), /cancelled, nothing was changed/);
});

t.test('without a terminal, the refusal names the flag', async (t) => {
  t.match(outputOf('sh', ['-c', ask], 'y\n'), /nothing was changed: add --force/, 'piped input is no answer');
  t.match(onTerminal(`timeout 60 ${ask}; true`, 'y\n'), /nothing was changed: add --force/, 'in the background');
});
