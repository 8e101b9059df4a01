import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { StartingPods } from './starting-pods.ts';

const podWithIp = (uid: string, ip: string) => pod('p', {}, { uid }, { podIPs: [{ ip }] });

t.test('a pod has its new address until the API reports that', async (t) => {
  const starting = new StartingPods();
  const before = [podWithIp('a', '10.0.0.2'), podWithIp('b', '10.0.0.3')];
  starting.add(before[0], ['10.0.0.3']);
  starting.add(podWithIp('unlisted', ''), ['10.0.0.8']);
  t.same(starting.applyTo(before), [before[1], podWithIp('a', '10.0.0.3'), podWithIp('unlisted', '10.0.0.8')]);
  starting.applyTo([podWithIp('a', '10.0.0.3'), podWithIp('unlisted', '10.0.0.8')]);
  t.equal(starting.applyTo(before), before);
});
