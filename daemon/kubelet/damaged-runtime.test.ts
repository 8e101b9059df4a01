import t from 'tap';
import { createLogger, withOwner } from '../lib/logger.ts';
import { describeDamage, reportingDamage } from './damaged-runtime.ts';

const snapshots = '/d/root/io.containerd.snapshotter.v1.overlayfs/snapshots';

t.test('a full disk is no damage', async (t) => {
  t.equal(describeDamage(new Error(`mkdir ${snapshots}/new-1: no space left on device`), '/d/root'), undefined);
});

t.test('a lost layer is reported once it has failed twice, until a sandbox starts', async (t) => {
  const checks = new Set();
  const problems = () => [...checks].map(({ problem }) => problem()).join('');
  let error = new Error(`failed to stat parent: stat ${snapshots}/1/fs: no such file or directory`);
  const create = async () => (error ? Promise.reject(error) : 'id');
  const logger = withOwner(createLogger('test', 'silent'), { healthChecks: checks });
  const runtime = reportingDamage({ runPodSandbox: create, createContainer: create }, '/d/root', logger);
  await t.rejects(runtime.runPodSandbox(), error);
  t.equal(problems(), '');
  await t.rejects(runtime.runPodSandbox(), error);
  t.match(problems(), 'Stop balsad, move /d/root away and reboot');
  error = undefined;
  await runtime.runPodSandbox();
  t.equal(problems(), '');
  for (const [message, request] of [
    ['cannot load seccomp profile: open /io.containerd.content1: no such file', {}],
    ['unknown device "blob not found"', { devices: ['blob not found'] }],
  ]) {
    error = new Error(message);
    for (const _ of [1, 2]) await t.rejects(runtime.createContainer('id', request), error);
    t.equal(problems(), '', "a pod's own text is no sign");
  }
});

t.test('an import that meets a damaged manifest in the content store names the root', async (t) => {
  const error = new Error('exit status 1: ctr: children: invalid desc sha256:7e9d: unexpected end of JSON input');
  t.match(describeDamage(error, '/d/root'), 'Stop balsad, move /d/root away');
});
