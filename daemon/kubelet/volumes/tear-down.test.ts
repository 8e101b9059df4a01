import fs, { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { removeTree } from '../../host/files.ts';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { emptyDirectory } from '../pod-files/remove.ts';
import { pretendMounted } from '../testing/mount-table.ts';
import { localVolume } from './local-volume.ts';
import { tearDownAll } from './tear-down.ts';
import { VolumeMetrics } from './volume-metrics.ts';

/** The directory of a pod that is gone, with a file in the volume `data` of a plugin. */
function leftBehind(t: Test, plugin: string) {
  const root = t.testdir({
    pods: { uid: { 'etc-hosts': '', volumes: { [plugin]: { data: { table: 'rows' } }, other: { cache: {} } } } },
  });
  const pod = join(root, 'pods/uid');
  const volume = join(pod, 'volumes', plugin, 'data');
  const warnings: string[] = [];
  return {
    pod,
    volume,
    warnings,
    hasData: () => existsSync(join(volume, 'table')),
    tearDown: () => tearDownAll({ root }, [localVolume], 'uid', new VolumeMetrics(), (text) => warnings.push(text)),
  };
}

t.test("a mounted volume of an unknown plugin keeps its files, and its pod's directory", async (t) => {
  const { pod, volume, warnings, hasData, tearDown } = leftBehind(t, 'example.com~share');
  pretendMounted(t, volume);
  await t.rejects(tearDown(), /data is still mounted/);
  t.match(warnings, [/TearDown failed for example.com~share .*still mounted/]);
  t.same(readdirSync(join(pod, 'volumes')), ['example.com~share'], 'the other volumes go');
  await t.rejects(removeTree(pod), /data is still mounted/);
  await emptyDirectory(pod);
  t.same([readdirSync(pod), hasData()], [['volumes'], true], 'emptying goes around the mount');
});

t.test('a local volume keeps its files if the mount table does not show its mount', async (t) => {
  const { warnings, hasData, tearDown } = leftBehind(t, 'kubernetes.io~local-volume');
  await t.rejects(tearDown(), /ENOTEMPTY/);
  t.match(warnings, [/TearDown failed for volume "data"/]);
  t.ok(hasData());
});

t.test('nothing is removed while the mount table cannot be read', async (t) => {
  const { pod, hasData, tearDown } = leftBehind(t, 'example.com~share');
  beforeFileCall(t, fs.promises, 'readFile', failWith('EMFILE', 'mountinfo'));
  for (const remove of [tearDown, () => removeTree(pod), () => emptyDirectory(pod)])
    await t.rejects(remove(), /EMFILE/);
  t.ok(hasData());
});
