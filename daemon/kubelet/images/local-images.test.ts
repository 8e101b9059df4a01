import t from 'tap';
import { pauseImage, restoringPauseImage } from './local-images.ts';

t.test('a pause image that was removed is restored before the next sandbox', async (t) => {
  const images = new Set([pauseImage]);
  let restores = 0;
  const runtime = restoringPauseImage(
    {
      imageStatus: async (name) => (images.has(name) ? { id: name } : undefined),
      runPodSandbox: async () => (images.has(pauseImage) ? 'id' : Promise.reject(new Error('no pause image'))),
    },
    async () => {
      restores++;
      images.add(pauseImage);
    },
  );
  await runtime.runPodSandbox({}, '');
  t.equal(restores, 0);
  images.clear();
  t.equal(await runtime.runPodSandbox({}, ''), 'id');
  t.equal(restores, 1);
});
