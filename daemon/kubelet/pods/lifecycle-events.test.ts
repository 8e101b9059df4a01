import t from 'tap';
import { labels } from '../../host/container-labels.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { createKubeletMetrics } from '../kubelet-metrics.ts';
import { PodLifecycleEvents } from './lifecycle-events.ts';

t.test('the runtime is listed after its events, and every second once they have ended', async (t) => {
  const container = { id: 'c', state: 1, labels: { [labels.podUid]: 'uid' } };
  const stream = {};
  let lists = 0;
  const runtime = {
    async listPodSandboxes() {
      lists++;
      return [];
    },
    listContainers: async () => [{ ...container }],
    followEvents: (onEvent) => new Promise((_, reject) => Object.assign(stream, { onEvent, reject })),
  };
  const states = [];
  const lifecycle = new PodLifecycleEvents(
    { runtime, logger: createLogger('test', 'silent'), metrics: createKubeletMetrics() },
    (pod) => states.push(pod.states.get('c')),
    () => true,
  );
  t.teardown(() => lifecycle.stop());
  await lifecycle.start({ followsEvents: true });

  await eventually('several periods pass without a list', () => lifecycle.age() > 2500);
  t.equal(lists, 1);

  container.state = 2;
  stream.onEvent();
  await eventually('the exit is seen', () => states.length === 2);
  t.strictSame([states, lists], [[1, 2], 2]);

  stream.reject(new Error('the runtime has restarted'));
  await eventually('it polls', () => lists > 4);
});
