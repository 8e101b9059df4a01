import { gzipSync } from 'node:zlib';
import { deployment, job, object, service } from '../../../harness/manifests.ts';
import type { Setup } from './setups.ts';

/** The Secret in which helm keeps a revision. `test/rigs/mistakes` asks about releases of the real helm. */
function record(manifests: object[], status = 'deployed', description = '', hook?: object): object {
  const manifest = manifests.map((one) => `---\n${JSON.stringify(one)}\n`).join('');
  const release = gzipSync(
    JSON.stringify({
      manifest,
      hooks: hook && [{ manifest: JSON.stringify(hook), events: ['pre-install'] }],
      info: { description, last_deployed: new Date().toISOString() },
    }),
  ).toString('base64');
  const labels = { owner: 'helm', name: 'shop', version: '1', status };
  return object('v1', 'Secret', 'sh.helm.release.v1.shop.v1', { stringData: { release } }, { labels });
}

const migration = job('migrate', { container: { envFrom: [{ secretRef: { name: 'login' } }] } });
const web = [deployment('web'), service('web')];

export const releases: Record<string, Setup> = {
  'release-without-an-object': {
    ask: 'release/shop',
    objects: [...web, record([...web, object('v1', 'ConfigMap', 'settings')])],
    causes: ['MissingObject'],
    says: /^release\/shop needs attention: revision 1, deployed\n\nCause: ConfigMap settings of Helm release shop does not/,
  },
  'interrupted-upgrade': {
    ask: 'release/shop',
    objects: [...web, record(web, 'pending-upgrade')],
    causes: ['ReleaseFailed'],
    says: /has been pending-upgrade for .*helm was interrupted/,
  },
  'upgrade-of-a-selector': {
    ask: 'release/shop',
    objects: [
      ...web,
      record([deployment('web', {}, { selector: { matchLabels: { app: 'web', version: '2' } } })], 'failed'),
    ],
    causes: ['Implausible', 'ReleaseFailed'],
    says: /changes spec.selector of deployment\/web, which is immutable\n.*matchLabels.version: \(not set\) -> "2"/,
  },
  'hook-before-its-secret': {
    ask: 'release/shop',
    objects: [migration, record([object('v1', 'Secret', 'login')], 'failed', 'timed out', migration)],
    causes: ['MissingSecret', 'ReleaseFailed'],
    says: /Secret login does not exist: the chart has it, but helm creates it only after this hook/,
  },
  'failed-release': {
    ask: 'release/shop',
    objects: [
      deployment('web', { simulate: { exitCode: 1 } }),
      record([web[0]], 'failed', 'context deadline exceeded'),
    ],
    causes: ['CrashLoop', 'ReleaseFailed'],
    mendedBy: 1,
    says: /Found through deployment\/web[\s\S]*its revision 1 has the status failed\n {2}\| context deadline exceeded/,
  },
};
