import { PassThrough } from 'node:stream';
import t from 'tap';
import { paint } from './colours.ts';
import { formatColumns } from './columns.ts';
import { guardTerminal } from './terminal.ts';

function written(chunk: () => string | Buffer): string {
  const stream = new PassThrough();
  guardTerminal(stream);
  stream.write(chunk());
  return String(stream.read());
}

const hostile = 'a\x1b]0;title\x07\x1b[2J\rb\x9b\u202e';
const shown = 'a\\u001b]0;title\\u0007\\u001b[2J\\u000db\\u009b\\u202e';

t.test('text from objects is shown, not obeyed', async (t) => {
  t.equal(
    written(() => `${hostile}\tö\n`),
    `${shown}\tö\n`,
  );
  t.equal(
    written(() => paint('red', hostile)),
    `\x1b[31m${shown}\x1b[39m`,
    'our own colours pass',
  );
  t.equal(JSON.parse(written(() => JSON.stringify(hostile))), hostile, 'JSON keeps its meaning');
  t.equal(
    written(() => Buffer.from(hostile)),
    hostile,
    'bytes pass',
  );
});

t.test('a cell cannot forge a row', async (t) => {
  t.equal(formatColumns(['a', 'b'], [['1\n2', '\x1b']]), 'A      B\n1\\n2   \\u001b\n');
});
