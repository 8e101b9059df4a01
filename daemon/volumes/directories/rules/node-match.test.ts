import t from 'tap';
import { nodeMatchesVolume } from './node-match.ts';
import { localPathObject } from './volume.ts';

t.test("a node does not get another's local-path volume by taking its hostname label", async (t) => {
  const volume = localPathObject({ volume: 'pvc-1', node: 'server', path: '/v/pvc-1_team_db' }, {});
  const node = (name: string) => ({ metadata: { name, labels: { 'kubernetes.io/hostname': 'server' } } });
  t.ok(nodeMatchesVolume(node('server'), volume));
  t.notOk(nodeMatchesVolume(node('agent'), volume));
  t.ok(nodeMatchesVolume(node('agent'), { ...volume, metadata: { name: 'disk' } }), "an administrator's goes by label");
});
