import t from 'tap';
import { UpgradeStep } from '../../../proto/generated/balsa/control/v1/upgrades.ts';
import { createLogger } from '../../lib/logger.ts';
import { componentOf, problemRow } from '../../plugins/status.ts';
import { NodeUpgrader } from './node-upgrader.ts';

t.test("a node's health leaves out users' failing charts, manifests, images, backups and reconciles", async (t) => {
  const own = ['helm', 'kubelet', 'api/listener', 'plugins/policy', 'settings/restart'];
  const backups = ['volume-backups/default/data', 'backup-rounds'];
  const names = [...own, ...backups, 'helm/default/shop', 'manifests/shop.yaml', 'kubelet/images/shop.tar'];
  const upgrader = new NodeUpgrader({
    config: { nodeName: 'n', remoteUpgrade: true },
    components: () => [
      ...names.map((name) => ({ name, state: 'unhealthy', restarts: 0, message: 'why' })),
      componentOf({ ...problemRow('plugins/sync', 'why'), state: 'failing' }),
    ],
    logger: createLogger('upgrade', 'silent'),
  });
  const { problems } = await upgrader.take(UpgradeStep.create({ node: 'n' }));
  t.same(
    problems,
    own.map((name) => `${name} is unhealthy: why`),
  );
});
