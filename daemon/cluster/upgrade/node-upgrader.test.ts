import t from 'tap';
import { UpgradeStep } from '../../../proto/generated/balsa/control/v1/upgrades.ts';
import { createLogger } from '../../lib/logger.ts';
import { NodeUpgrader } from './node-upgrader.ts';

t.test("a node's health leaves out users' failing charts, manifests and images", async (t) => {
  const own = ['helm', 'kubelet', 'api/listener', 'plugins/policy', 'settings/restart'];
  const names = [...own, 'helm/default/shop', 'manifests/shop.yaml', 'kubelet/images/shop.tar'];
  const upgrader = new NodeUpgrader({
    config: { nodeName: 'n', remoteUpgrade: true },
    components: () => names.map((name) => ({ name, state: 'unhealthy', restarts: 0, message: 'why' })),
    logger: createLogger('upgrade', 'silent'),
  });
  const { problems } = await upgrader.take(UpgradeStep.create({ node: 'n' }));
  t.same(
    problems,
    own.map((name) => `${name} is unhealthy: why`),
  );
});
