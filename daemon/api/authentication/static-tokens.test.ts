import t from 'tap';
import { staticTokens } from './static-tokens.ts';

t.test('every line end separates tokens', async (t) => {
  for (const end of ['\n', '\r\n', '\r']) {
    const tokens = staticTokens(['one,anna,1,"a,b"', ',,,', 'two,ben,2', ''].join(end), 'tokens.csv');
    t.match(await tokens.authenticate('one', []), { identity: { name: 'anna', groups: ['a', 'b'] } });
    t.match(await tokens.authenticate('two', []), { identity: { name: /^ben$/ } });
  }
});

t.test('a line that is none is named', async (t) => {
  t.throws(() => staticTokens('one,anna,1\rtwo;ben;2', 'tokens.csv'), /^tokens\.csv:2: .*separated by commas/);
  t.throws(() => staticTokens('one,anna,1,"a,b', 'tokens.csv'), /^tokens\.csv:1: a quote is not closed/);
});
