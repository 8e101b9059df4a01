import t from 'tap';
import { lineOfField, lineOfJsonError } from './source-lines.ts';

t.test('a field has its own line, or that of its nearest parent', async (t) => {
  const text = '---\n---\nkind: Policy\nrules:\n- level: None\n- verbs: [get]\n  level: All\n';
  const lines = { 'rules[1].level': 7, 'rules[1].users': 6, 'rules[].level': 4, absent: 3 };
  for (const [field, line] of Object.entries(lines)) t.equal(lineOfField(text, field), line, field);
  t.equal(lineOfField('{\n\t"auths": {\n\t\t"quay.io": {}\n\t}\n}', ['auths', 'quay.io']), 3);
  t.equal(lineOfField('', 'kind'), undefined);
});

t.test('a JSON error has a line', async (t) => {
  for (const bad of ['"b": word,', '"b": "open,', '"b": 1, # comment', "'b': 1,", '"b" 1,'])
    t.equal(lineOfJsonError(`{\n"a": [\n1\n],\n${bad}\n"c": 2\n}\n`), 5, bad);
  t.equal(lineOfJsonError('{\n"a": 1\n'), 2);
});
