import { status } from '@grpc/grpc-js';
import t from 'tap';
import { checkLosses } from './report.ts';

const searchFailingWith = (code) => checkLosses(() => Promise.reject(Object.assign(new Error('no list'), { code })));

t.test('a search that breaks down counts as a permanent loss', async (t) => {
  for (const code of [status.INTERNAL, status.DEADLINE_EXCEEDED])
    t.strictSame(await searchFailingWith(code), [{ permanent: 'could not check what is lost: no list' }]);
});

t.test('a search that the user may not make is only reported', async (t) => {
  t.strictSame(await searchFailingWith(status.PERMISSION_DENIED), ['could not check what is lost: no list']);
});

t.test('an unavailable server ends the command', async (t) => {
  await t.rejects(searchFailingWith(status.UNAVAILABLE), /no list/);
});
