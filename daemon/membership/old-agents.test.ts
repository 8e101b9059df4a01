import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { node } from '../apimachinery/testing/objects.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { oldAgentCheck } from './old-agents.ts';

t.test('an agent has the taint for as long as it says that it is too old', async (t) => {
  const client = new FakeClient();
  client.seed(nodes, { ...node('a'), spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] } });
  const [signal, logger] = [new AbortController().signal, createLogger('test', 'silent')];
  /** Each connection is to a server that has just started. */
  const taintsAfter = async (askVersion, isRecent = false): Promise<string> => {
    await oldAgentCheck({ client, askVersion, signal, logger })('a', isRecent);
    return (await client.get(nodes, { name: 'a' })).spec.taints.map(({ key, effect }) => `${key}:${effect}`).join();
  };
  const [admitted, refused] = ['gpu:NoSchedule', 'gpu:NoSchedule,balsa.io/ReleaseTooOld:NoSchedule'];
  const noAnswer = () => Promise.reject(apiError('NotFound', 'no such path'));

  t.equal(await taintsAfter(noAnswer), admitted);
  t.equal(await taintsAfter(async () => '0.5.0'), refused);
  t.equal(await taintsAfter(noAnswer), refused);
  t.equal(await taintsAfter(async () => '0.6.0'), admitted);
  t.equal(await taintsAfter(async () => '0.3.0'), refused);
  t.equal(await taintsAfter(t.fail, true), admitted, 'a recent agent is not asked');
});
