import t from 'tap';
import { UpgradeStep } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { unavailableCondition } from '../apimachinery/balsa/network-encryption.ts';
import { problemsOf } from '../control-api/upgrades.ts';
import { LastingFailure } from '../lib/components/health-checks.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { createLogger } from '../lib/logger.ts';
import { componentOf, problemRow } from '../plugins/status.ts';
import { NodeUpgrader } from './node-upgrader.ts';

t.test("a node's health leaves out users' failing charts, manifests, images, backups and reconciles", async (t) => {
  const own = ['helm', 'kubelet', 'api/listener', 'plugins/policy', 'settings/restart'];
  const backups = ['volume-backups/default/data'];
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

t.test('a fault that an earlier release does not see stops no upgrade, and hides none that it sees', async (t) => {
  const logger = createLogger('upgrade', 'silent');
  const retries = (_, context) => new LastingFailure(context.logger, 0).failed('retried');
  const rows = {
    audit: { start: retries },
    snapshots: { start() {}, advisoryHealth: () => 'full' },
    dns: { start: retries, advisoryHealth: () => 'silent', health: () => 'cannot listen' },
  };
  const manager = new ComponentManager(rows, { env: {}, logger });
  await manager.start();
  t.teardown(() => manager.stop());
  const components = () => manager.status();
  t.same(
    components().map(({ state }) => state),
    ['unhealthy', 'unhealthy', 'unhealthy'],
  );
  const upgrader = new NodeUpgrader({ config: { nodeName: 'n', remoteUpgrade: true }, components, logger });
  t.same((await upgrader.take(UpgradeStep.create({ node: 'n' }))).problems, ['dns is unhealthy: silent']);
});

t.test("nor does another network's condition", async (t) => {
  const ready = { type: 'Ready', status: 'True' };
  const unavailable = { ...unavailableCondition, status: 'True', message: 'no WireGuard' };
  t.same(problemsOf({ metadata: {}, status: { conditions: [ready, unavailable] } }), ['no WireGuard']);
  t.same(
    problemsOf({ metadata: {}, status: { conditions: [ready, { ...unavailable, reason: 'NoRouteCreated' }] } }),
    [],
  );
});
