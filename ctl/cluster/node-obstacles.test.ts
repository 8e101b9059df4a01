import { status } from '@grpc/grpc-js';
import t from 'tap';
import { waitUntilServerMayRestart } from './node-obstacles.ts';

const needed = { obstacles: [{ reason: 'Quorum', message: 'b is down' }] };

/** Returns the warnings of a wait, in which the server gives these answers or errors. */
async function restart(seconds: number, ...answers: object[]): Promise<string[]> {
  const client = {
    listObstacles(_request, _metadata, _options, done) {
      const answer = answers.shift();
      done('code' in answer ? answer : null, answer);
    },
  };
  const warnings: string[] = [];
  await waitUntilServerMayRestart(client, 'a', seconds, (text) => warnings.push(text));
  return warnings;
}

t.test('a restart waits for the quorum, and names the way to insist', async (t) => {
  t.strictSame(await restart(60, needed, { obstacles: [] }), [
    'b is down; the restart waits up to 60 s, unless you add --force',
  ]);
  await t.rejects(restart(0, needed), /was not restarted: b is down.*--force/);
});

t.test('without an answer it says so, and goes on', async (t) => {
  t.strictSame(await restart(60, { code: status.UNIMPLEMENTED, details: 'unknown method' }), [
    'not checked whether the quorum needs a: the server is of 0.5.0 or earlier',
  ]);
  t.strictSame(await restart(60, { code: status.UNAVAILABLE, details: 'no leader' }), [
    'not checked whether the quorum needs a: no leader',
  ]);
});
