import t from 'tap';
import { requiredPaths } from './commonjs.ts';

t.test('require counts in code, and not in comments, strings or regular expressions', async (t) => {
  const cases = [
    [`#!/usr/bin/env node\nreturn [require('./a'), ...require("../b"), require('fs'), x.require('./no')]`, './a ../b'],
    [`// require('./no')\n/* require('./no') */ require('./a') // require('./no')`, './a'],
    [`"require('./no')"; /[require('./no')]/; /'/; 1 / require('./a') / 2`, './a'],
    [`\`require('./no') \${\`\${require('./a')}\`} require('./no')\``, './a'],
    [`require('./a'); '\nrequire('./b')`, './a ./b'],
  ];
  for (const [code, paths] of cases)
    for (const isCommonJs of [true, false]) t.equal(requiredPaths(code, isCommonJs).join(' '), paths, code);
});
