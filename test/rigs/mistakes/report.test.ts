import t from 'tap';
import { mistakeOf } from './mistakes.ts';
import { failuresOf } from './report.ts';

const service = { kind: 'Service', metadata: { name: 'ui' } };
const healthy = { verdict: 'healthy', causes: [] };
const waitingFor = (id) => ({ verdict: 'progressing', causes: [{ id, severity: 'waiting' }] });

/** Whether a single miss fails the rig. The score allows one. */
function fails(
  detail,
  answer,
  { renamedTo = undefined, top = 'ingress/shop', isServing = false, isReplayed = false } = {},
) {
  const mistake = { ...mistakeOf(0), application: { name: 'shop', top }, object: service, renamedTo };
  const scores = [{ answer, isNamed: false, text: '' }];
  return failuresOf([{ mistake, outcome: 'breaks', detail, isServing, scores, commands: [] }], isReplayed).length > 0;
}

t.test('a false verdict fails the rig', async (t) => {
  t.ok(fails('service/ui/ gets no answer', healthy));
  t.ok(fails('shop/ gets no answer', healthy, { renamedTo: 'service/uii' }), 'an Ingress has the old name');
  t.ok(fails('deployments/ui is not complete', healthy));
  t.ok(fails('deployments/ui is not complete', healthy, { top: 'deployment/ui', isServing: true }));
  t.ok(fails('deployments/ui is not complete', waitingFor('RollingOut')));
  t.ok(fails('service/ui/ gets no answer', waitingFor('ReadinessProbe')));
});

t.test('a true verdict without the cause only lowers the score', async (t) => {
  t.notOk(fails('shop/ gets a foreign answer', healthy));
  t.notOk(fails('deployments/ui is not complete', healthy, { isServing: true }));
  t.notOk(fails('service/ui/ gets no answer', healthy, { renamedTo: 'service/uii' }));
  t.notOk(fails('deployments/ui is not complete', waitingFor('ReadinessProbe')));
});

t.test('any miss of a replayed mistake fails the rig', async (t) => {
  t.ok(fails('deployments/ui is not complete', waitingFor('ReadinessProbe'), { isReplayed: true }));
});
