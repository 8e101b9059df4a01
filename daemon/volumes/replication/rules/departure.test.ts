import t from 'tap';
import { node } from '../../../apimachinery/testing/objects.ts';
import { lookupIn } from './copy-health.ts';
import { overdueAnnotation, whyVolumeNeedsNode } from './departure.ts';
import { reportedVolume } from './testing/reported-volume.ts';

const notReady = (name: string) => ({ ...node(name), status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
const ask = (volume, name = 'a', all = [node('a'), node('b')]) => whyVolumeNeedsNode(volume, name, lookupIn(all));

function overdue(volume, copyId: string) {
  volume.metadata.annotations[overdueAnnotation] = copyId;
  return volume;
}

t.test('the primary stays until its volume can switch', async (t) => {
  const protectedVolume = reportedVolume({ a: 'Current', b: 'Current' });
  const syncing = reportedVolume({ a: 'Current', b: 'Syncing' }, { b: { syncedPercent: 21.5 } });

  t.equal(ask(protectedVolume), undefined);
  t.equal(
    ask(syncing),
    'the replicated volume of claim default/data cannot leave a, because its copy on b is catching up, 21%',
  );
  t.equal(ask(syncing, 'b'), undefined, 'the standby may go');
  t.match(ask(reportedVolume({ a: 'Seed' })), /no second copy yet/);
  t.match(ask(protectedVolume, 'a', [node('a'), notReady('b')]), /on b, which is not Ready/);
  t.match(ask(protectedVolume, 'a', [node('a'), node('b', { unschedulable: true })]), /on b, which is cordoned/);
});

t.test('nobody waits for what cannot come', async (t) => {
  const behind = () => reportedVolume({ a: 'Current', b: 'Outdated' });
  const verified = { at: '2026-01-01T00:00:00Z', differingBytes: 4096 };

  t.equal(ask(overdue(behind(), '00000001')), undefined, 'an overdue copy');
  t.match(ask(overdue(behind(), 'ffffffff')), /outdated/, 'the mark of an earlier copy does not count');
  t.equal(ask(overdue(reportedVolume({ a: 'Current' }), 'none')), undefined, 'no node can take a copy');
  t.equal(ask(behind(), 'a', [notReady('a'), node('b')]), undefined, 'the node is gone already');
  t.equal(ask(reportedVolume({ a: 'Unconfirmed', b: 'Unconfirmed' })), undefined, 'the volume is unusable');
  t.equal(
    ask(reportedVolume({ a: 'Current', b: 'Outdated' }, { a: { verified } })),
    undefined,
    'copies that stay apart',
  );
});
