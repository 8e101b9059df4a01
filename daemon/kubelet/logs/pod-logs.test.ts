import { mkdirSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';

import { linkContainerLog, removeDeadLogLinks, removePodLogs } from './pod-logs.ts';

t.test('logs are found under the names that collectors know, and go with their pods', async (t) => {
  const directory = t.testdir();
  const paths = { root: join(directory, 'kubelet'), podLogs: join(directory, 'log/pods') };
  const links = join(directory, 'log/containers');
  const logOf = (uid: string): string => join(paths.podLogs, `shop_web-1_${uid}`, 'app/0.log');
  for (const uid of ['u1', 'u2', 'stranger']) {
    mkdirSync(join(logOf(uid), '..'), { recursive: true });
    writeFileSync(logOf(uid), 'hello');
  }
  for (const uid of ['u1', 'u2']) {
    mkdirSync(join(paths.root, 'pods', uid), { recursive: true });
    const pod = { metadata: { name: 'web-1', namespace: 'shop', uid }, spec: { containers: [] } };
    await linkContainerLog(paths, pod, 'app', `${uid}abc`, logOf(uid));
  }
  t.same(readdirSync(links).sort(), ['web-1_shop_app-u1abc.log', 'web-1_shop_app-u2abc.log']);
  t.equal(readlinkSync(join(links, 'web-1_shop_app-u1abc.log')), logOf('u1'));

  rmSync(join(paths.podLogs, 'shop_web-1_u1'), { recursive: true });
  await removeDeadLogLinks(paths);
  t.same(readdirSync(links), ['web-1_shop_app-u2abc.log']);

  await removePodLogs(paths);
  t.same(readdirSync(paths.podLogs), ['shop_web-1_stranger'], 'what is not ours stays');
  t.throws(() => readdirSync(links), { code: 'ENOENT' });
});
