import t from 'tap';
import { defaultKubeletSettings } from '../config/kubelet-settings.ts';
import { soon } from '../lib/testing/eventually.ts';
import { startHollowNode } from './testing/hollow-node.ts';

t.test('the kubelet stops while its runtime answers nothing', async (t) => {
  const settings = { ...defaultKubeletSettings(), statusIntervalMs: 10 };
  const { runtime, run, restart } = await startHollowNode(t, {}, { settings });
  await run('web');

  const methods = ['listPodSandboxes', 'listImages'] as const;
  const waiting = new Set<string>();
  for (const method of methods) runtime[method] = () => new Promise<never>(() => waiting.add(method));
  await soon("the pods' relist and the node's report wait", () => waiting.size === methods.length);

  const answerAgain = async (): Promise<void> => {
    for (const method of methods) Reflect.deleteProperty(runtime, method);
  };
  await t.resolves(restart(answerAgain));
});
