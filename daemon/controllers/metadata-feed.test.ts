import t from 'tap';
import { pods } from '../apimachinery/types/resources.ts';
import { systemClock } from '../lib/clock.ts';
import { countTurns } from '../lib/testing/count-turns.ts';
import { MetadataFeed } from './metadata-feed.ts';

const items = Array.from({ length: 1100 }, (_, n) => ({ metadata: { uid: `uid-${n}` } }));
const client = { list: async () => ({ items, metadata: {} }), async *watch() {} };

function follow(onSeen = () => {}) {
  const uids = new Set();
  const handler = {
    onSeen: (_, { metadata }) => uids.add(metadata.uid) && onSeen(),
    onGone: (uid) => uids.delete(uid),
  };
  return { uids, feed: new MetadataFeed(client, pods, handler, systemClock, console) };
}

t.test('a long list is handed on in time slices', async (t) => {
  const { uids, feed } = follow();
  const [, turns] = await countTurns(() => feed.listed);
  await feed.stop();
  t.equal(uids.size, items.length);
  t.ok(turns > 50, `${turns} turns`);
});

t.test('a feed that is withdrawn meanwhile leaves nothing behind', async (t) => {
  const { uids, feed } = follow(() => uids.size === 100 && feed.withdraw());
  await feed.listed;
  await feed.stop();
  t.equal(uids.size, 0);
});
