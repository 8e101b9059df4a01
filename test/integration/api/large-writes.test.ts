import { randomBytes } from 'node:crypto';
import t from 'tap';
import { createTestNode, requireRoot } from '../../harness/test-node.ts';
import { deployAndFetch, greeting } from '../installation/web-deployment.ts';

/** Results of 8 KiB and more leave the addon as external buffers, which versions of Node treat differently. */
requireRoot();
t.setTimeout(300_000);

await t.test(`Node ${process.version} takes large and concurrent writes, and runs pods`, async (t) => {
  const node = createTestNode(t);
  await node.start();
  const text = randomBytes(150_000).toString('base64');
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'large' }, data: { text } });
  await node.kubectl(['create', '-f', '-'], { input });
  const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
  for (const round of [1, 2, 3])
    await Promise.all(
      keys.map((key) => node.kubectl(['annotate', '--overwrite', 'configmap/large', `${key}=${round}`])),
    );
  const stored = JSON.parse(await node.kubectl(['get', 'configmap/large', '-o', 'json']));
  t.same(stored.metadata.annotations, Object.fromEntries(keys.map((key) => [key, '3'])));
  t.ok(stored.data.text === text);
  await node.kubectl(['delete', 'configmap/large']);
  t.match(await deployAndFetch(node), greeting);
  t.equal(await node.stop(), 0);
});
