import t from 'tap';
import { configFromArguments } from '../../config/config.ts';
import { kubeletSettings } from '../../config/kubelet-settings.ts';
import { nodeResources } from './node-resources.ts';

function swapForPods(...flags) {
  const settings = kubeletSettings(configFromArguments(['--node-ip=192.0.2.1', ...flags]));
  const cgroups = { cgroup2: true, hasSwapController: () => true };
  return nodeResources({ memoryBytes: 2 ** 32 }, cgroups, settings, () => 2 ** 30).swapBytes?.();
}

t.test('pods get the swap that the host does not reserve, and only with LimitedSwap', async (t) => {
  t.equal(swapForPods(), undefined);
  t.equal(swapForPods('--swap-behavior=LimitedSwap'), 2 ** 30);
  t.equal(swapForPods('--swap-behavior=LimitedSwap', '--system-reserved=memory=512Mi'), 2 ** 29);
  t.equal(swapForPods('--swap-behavior=LimitedSwap', '--system-reserved=memory=2Gi'), 0);
});
