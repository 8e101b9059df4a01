import { Readable } from 'node:stream';
import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { failingChecks } from './readiness.ts';
import type { RestCaller } from './rest-caller.ts';

const failingAt = (texts: Record<string, string>) =>
  ({
    async stream({ path }: { path: string }) {
      if (texts[path] !== undefined) throw apiError('', texts[path], undefined, 500);
      return { status: 200, body: Readable.from(['ok']) };
    },
  }) as unknown as RestCaller;

t.test('every failing check is named, with its reason', async (t) => {
  t.same(await failingChecks(failingAt({})), []);
  const caller = failingAt({
    '/readyz': '[+]ping ok\n[-]a failed: too large\n[-]b/c failed: reason withheld\nreadyz check failed',
    '/readyz/b/c': 'internal server error: no key',
  });
  t.same(await failingChecks(caller), [
    { name: 'a', reason: 'too large' },
    { name: 'b/c', reason: 'no key' },
  ]);
  t.same(await failingChecks(failingAt({ '/readyz': 'broken' })), [{ name: 'readyz', reason: 'broken' }]);
});
