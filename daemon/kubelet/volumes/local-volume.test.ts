import { chmodSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { localPathObject } from '../../volumes/directories/rules/volume.ts';
import { unmountedLocalVolume } from './local-volume.ts';

const root = t.testdir();
const modeOf = (path: string) => statSync(path).mode & 0o777;
const setUp = (persistent: object, podUid = 'a') =>
  unmountedLocalVolume.setUp({
    pod: { metadata: {}, spec: { containers: [], securityContext: { fsGroup: process.getgid!() } } },
    volume: { name: 'data' },
    persistent,
    paths: { root },
    directory: join(root, 'pods', podUid, 'data'),
  } as never);

t.test('a local-path directory is writable for any user, unless its mode is somebody’s choice', async (t) => {
  const modeAfterSetUp = async (volume: string, prepare = (_path: string) => {}) => {
    const path = join(root, `${volume}_default_data`);
    mkdirSync(path);
    chmodSync(path, 0o755);
    prepare(path);
    await setUp(localPathObject({ volume, node: 'n', path }, {}));
    return modeOf(path);
  };
  t.equal(await modeAfterSetUp('pvc-new'), 0o777);
  t.equal(await modeAfterSetUp('pvc-used', (path) => writeFileSync(join(path, 'file'), '')), 0o755);
  t.equal(await modeAfterSetUp('pvc-chosen', (path) => chmodSync(path, 0o770)), 0o770);
});

t.test('fsGroup is applied to a local volume once for each pod', async (t) => {
  const path = join(root, 'disk');
  mkdirSync(path, { mode: 0o700 });
  const volume = { metadata: {}, spec: { local: { path } } };
  await setUp(volume);
  t.equal(modeOf(path), 0o770);
  chmodSync(path, 0o700);
  await setUp(volume);
  t.equal(modeOf(path), 0o700);
  await setUp(volume, 'b');
  t.equal(modeOf(path), 0o770);
});
