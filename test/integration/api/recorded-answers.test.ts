import t from 'tap';
import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import { startTestingServer } from '../../../daemon/api/testing/server.ts';
import { eventually } from '../../harness/test-node.ts';
import { type Comparable, comparable, differencesOf } from '../../rigs/differential/differences.ts';
import { startEchoWebhook } from '../../rigs/differential/echo-webhook.ts';
import { reasonFor } from '../../rigs/differential/known-differences.ts';
import { readRecording } from '../../rigs/differential/recordings.ts';
import { Script, scriptNames } from '../../rigs/differential/scripts.ts';

// The scripts of test/rigs/differential, against what Kubernetes' own API server answered when they last ran beside it.

t.setTimeout(300_000);
const server = await startTestingServer();
const http = new TestingHttp(server);
const webhook = await startEchoWebhook(server);
t.teardown(async () => {
  webhook.stop();
  await http.close();
  await server.stop();
});

for (const name of scriptNames()) {
  t.test(name, async (t) => {
    const script = new Script(name, webhook.texts);
    const recording = readRecording<Comparable>(name);
    t.same(
      recording.map(([line]) => line),
      script.steps.map(({ line }) => line),
      'is recorded as it is: npm run rig -- differential scripts',
    );
    for (const [index, step] of script.steps.entries()) {
      const differences = async () => {
        const { method, path, body, headers } = script.request(step);
        const answer = await http.send(method, path, body, { 'user-agent': 'test', ...headers });
        script.remember(answer);
        return differencesOf(comparable(answer), recording[index]![1]).filter(
          (line) => !reasonFor(`${name}: ${step.line}`, line),
        );
      };
      if (step.isLate) await eventually(step.line, async () => (await differences()).length === 0, 20_000);
      t.same(await differences(), [], step.line.slice(0, 120));
    }
  });
}
