import t from 'tap';
import { didYouMean, nearestLabels } from './near-miss.ts';

t.test('a name is suggested only if it is close', async (t) => {
  t.equal(didYouMean('wbe', ['db', 'web']), '; did you mean web?');
  t.equal(didYouMean('Settings', ['settings-old', 'settings']), '; did you mean settings?');
  t.equal(didYouMean('web', ['web-svc']), '; did you mean web-svc?');
  t.equal(didYouMean('web', ['db', 'api', 'web']), '');
});

t.test('the nearest labels make a selector that matches', async (t) => {
  const near = (selector, ...all) =>
    nearestLabels(
      selector,
      all.map((labels, index) => [{ metadata: { name: `pod-${index}` } }, labels]),
      'pod-1',
    )?.labels;
  t.strictSame(near({ app: 'web' }, { 'app.kubernetes.io/name': 'web', x: 'y' }), { 'app.kubernetes.io/name': 'web' });
  t.strictSame(near({ app: 'web', v: '2' }, { app: 'web', v: '1' }, { app: 'db' }), { app: 'web', v: '1' });
  t.strictSame(near({ app: 'front' }, { app: 'db' }, { app: 'shop' }), { app: 'shop' }, "the Service's namesake");
  t.equal(near({ app: 'web' }, { app: 'db' }), undefined);
  t.equal(near({ constructor: 'x' }, { app: 'db' }, undefined), undefined);
});
