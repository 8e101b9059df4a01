import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';

export const scenarios: Scenarios = {
  'a pod waits for room': {
    nodes: { small: { capacity: { cpu: '1' } }, large: {} },
    async run(cluster) {
      await cluster.create(pods, pod('first', { requests: { cpu: '3' } }));
      await cluster.settle('one fits');
      await cluster.create(pods, pod('second', { requests: { cpu: '3' } }));
      await cluster.settle('the next does not');
      await cluster.delete(pods, 'first');
      await cluster.settle('room is made');
    },
  },
};
