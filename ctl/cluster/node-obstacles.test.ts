import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { waitUntilServerMayRestart } from './node-obstacles.ts';

const needed = { obstacles: [{ reason: 'Quorum', message: 'b is down' }] };

/** Returns the warnings of a wait, in which the server gives these answers or errors. */
async function restart(seconds: number, ...answers: object[]): Promise<string[]> {
  const client = {
    async listObstacles() {
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      return answer;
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
  t.strictSame(await restart(60, new GrpcError(grpcStatus.unavailable, 'no leader')), [
    'not checked whether the quorum needs a: no leader',
  ]);
});
