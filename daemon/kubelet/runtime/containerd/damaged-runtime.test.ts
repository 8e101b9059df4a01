import t from 'tap';
import { createLogger, withOwner } from '../../../lib/logger.ts';
import { pauseImage } from '../../images/local-images.ts';
import { RuntimeDamage } from './damaged-runtime.ts';

const remedy = 'Stop balsad, move /d/root away and reboot';

function failingWith(error: Error) {
  const checks = new Set();
  const damaged = new Map<string, string>();
  const logger = withOwner(createLogger('test', 'silent'), { healthChecks: checks });
  const damage = new RuntimeDamage({ findDamage: async (image) => damaged.get(image) }, '/d/root', logger);
  const fail = () => Promise.reject(error);
  const runtime = damage.watching({
    runPodSandbox: fail,
    createContainer: fail,
    startContainer: fail,
    containerStatus: async () => ({ imageRef: 'app' }),
  });
  const problems = () => damage.check().then(() => [...checks].map(({ problem }) => problem()).join(''));
  return { damage, damaged, runtime, problems };
}

for (const [call, image] of Object.entries({
  runPodSandbox: pauseImage,
  createContainer: 'app',
  startContainer: 'app',
}))
  t.test(`after a failed ${call}, the check of the image decides, not the error`, async (t) => {
    const error = new Error('failed to copy "/blob not found"');
    const { damaged, runtime, problems } = failingWith(error);
    const attempt = () => t.rejects(runtime[call]('id', { image: { image } }), error);
    await attempt();
    await attempt();
    t.equal(await problems(), '');

    damaged.set(image, 'a layer is gone');
    await attempt();
    t.match(await problems(), `(a layer is gone). ${remedy}`);
    t.match(await problems(), remedy, 'the report lasts as long as the damage');
    damaged.clear();
    t.equal(await problems(), '');
  });

t.test("a failed import of Balsa's images names the root for damage, but not for a full disk", async (t) => {
  const full = new Error('mkdir /d/root/io.containerd.snapshotter.v1.overlayfs/new-1: no space left on device');
  const torn = new Error('exit status 1: ctr: children: invalid desc sha256:7e9d: unexpected end of JSON input');
  const { damage, damaged } = failingWith(full);
  t.equal(await damage.explainImportFailure(full, [pauseImage]), full);
  t.match(await damage.explainImportFailure(torn, [pauseImage]), { message: remedy });

  damaged.set(pauseImage, 'a blob is gone');
  t.match(await damage.explainImportFailure(new Error('other words'), [pauseImage]), { message: remedy });
});
