import t from 'tap';
import { whyNotApplied } from './settings.ts';

const row = (server, name, state, message = '') => ({ server, name, state, message });

t.test('a restart that hangs is blamed on the component that stops first', async (t) => {
  const unfinished = [row('a', 'options', 'stopping', 'an unrelated warning'), row('a', 'api', 'stopping')];
  const all = [...unfinished, row('a', 'kubelet', 'stopping'), row('a', 'dns', 'waiting'), row('b', 'api', 'running')];
  t.strictSame(whyNotApplied(unfinished, all), ['a: the component kubelet is still stopping']);
});

t.test('a component that has failed gives its own message', async (t) => {
  const unfinished = [row('a', 'api', 'failed', 'no such file'), row('a', 'join', 'waiting')];
  t.strictSame(whyNotApplied(unfinished, unfinished), ['a: no such file']);
});
