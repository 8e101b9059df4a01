import t from 'tap';
import { labels } from '../../host/container-labels.ts';
import { createLogger } from '../../lib/logger.ts';
import { stopAllPods } from './stop-all-pods.ts';

t.test('a stop that fails once is retried, and one that keeps failing is reported', async (t) => {
  const failuresLeft = { racing: 1, stuck: Number.POSITIVE_INFINITY };
  const stopped = [];
  const ids = (filter) => (filter ? [filter.labelSelector[labels.podUid]] : Object.keys(failuresLeft));
  const list = async (filter) => ids(filter).map((id) => ({ id, metadata: { name: id, namespace: 'shop', uid: id } }));
  const runtime = {
    listPodSandboxes: list,
    listContainers: list,
    podSandboxStatus: async (id) => ({ id }),
    containerStatus: async (id) => ({ id, state: 1, annotations: {} }),
    async stopContainer(id) {
      if (failuresLeft[id]-- > 0) throw new Error('ttrpc: closed');
    },
    stopPodSandbox: async (id) => stopped.push(id),
  };
  t.strictSame(await stopAllPods(runtime, 'node', createLogger('test', 'silent')), ['pod shop/stuck: ttrpc: closed']);
  t.strictSame(stopped, ['racing']);
});
