import t from 'tap';
import { staticTokens } from './static-tokens.ts';

t.test('every line end separates tokens', async (t) => {
  for (const end of ['\n', '\r\n', '\r']) {
    const tokens = staticTokens(['one,anna,1,"a,b"', ',,,', 'two,ben,2', ''].join(end), 'tokens.csv');
    t.match(await tokens.authenticate('one', []), {
      identity: { name: 'anna', groups: ['a', 'b', 'system:authenticated'] },
    });
    t.match(await tokens.authenticate('two', []), { identity: { name: /^ben$/ } });
  }
});

t.test('a line that is none is named', async (t) => {
  t.throws(() => staticTokens('one,anna,1\rtwo;ben;2', 'tokens.csv'), /^tokens\.csv:2: .*separated by commas/);
  t.throws(() => staticTokens('one,anna,1,"a,b', 'tokens.csv'), /^tokens\.csv:1: a quote is not closed/);
});

t.test('a trailing comment adds no group, and a # in a name stays', async (t) => {
  const cases = { 'dev # was: dev,ops': 'dev', '"dev" # 19" rack': 'dev', '"a # b"': 'a # b', 'team #1': 'team #1' };
  for (const [written, group] of Object.entries(cases)) {
    const user = await staticTokens(`  # Staff\none,anna,1,${written}\n`, 'tokens.csv').authenticate('one', []);
    t.same(user?.identity.groups, [group, 'system:authenticated'], written);
  }
});

t.test('a space after a comma is reported', async (t) => {
  const warnings: string[] = [];
  staticTokens('one,Anna B,1\ntwo, ben,2\n', 'f', (warning) => warnings.push(warning));
  t.match(warnings, [/^f:2: spaces around/]);
});
