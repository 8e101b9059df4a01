import t from 'tap';
import { copyJson } from '../../../apimachinery/json-value.ts';
import { clausesOf, context, created, rowOf } from '../../validation/testing/rules.ts';

const podOf = (resources, ...ofContainers) => ({
  spec: {
    resources,
    containers: ofContainers.map((own, index) => ({ name: `c${index}`, image: 'i', resources: own })),
  },
});
const completed = (...parts) => created('pods', podOf(...parts)).spec.resources;
const sized = { cpu: '1', memory: '1Gi' };

t.test('a pod requests what its containers do, or else its own limits', async (t) => {
  const limits = { cpu: '2', memory: '1Gi' };
  t.same(completed({ limits }, { requests: { cpu: '100m' } }, { requests: { cpu: '1' } }), {
    limits,
    requests: { cpu: '1100m', memory: '1Gi' },
  });
  t.same(completed({ requests: { cpu: '1' } }, { requests: { memory: '1Gi' } }), { requests: sized });
  t.same(completed({}, { requests: { memory: '1Gi' } }), {});
});

t.test('a pod gets a limit if all its containers have one, and none below its request', async (t) => {
  t.same(completed({ requests: { cpu: '3' } }, { limits: sized }, { limits: sized }).limits, {
    cpu: '3',
    memory: '2Gi',
  });
  t.same(completed({ requests: { cpu: '1' } }, { limits: sized }, {}), { requests: sized });
});

t.test('a container that admission adds is counted', async (t) => {
  const pod = { metadata: { name: 'x' }, ...podOf({ limits: { cpu: '4' } }, { requests: { cpu: '1' } }) };
  rowOf('pods').defaults(pod);
  pod.spec.containers.push({ name: 'sidecar', resources: { requests: { cpu: '1' } } });
  rowOf('pods').prepareForCreate(pod, context);
  t.same(pod.spec.resources.requests, { cpu: '2' });
});

t.test('the containers decide the class of a pod that names neither CPU nor memory', async (t) => {
  t.equal(created('pods', podOf({}, { limits: sized })).status.qosClass, 'Guaranteed');
});

t.test('a pod that 0.6.0 has stored can be updated and resized', async (t) => {
  const row = rowOf('pods');
  for (const [resources, qosClass] of [
    [{ requests: sized }, 'Burstable'],
    [{}, 'BestEffort'],
  ]) {
    const old = created('pods', podOf(undefined, { limits: sized }));
    old.spec.resources = resources;
    old.status.qosClass = qosClass;
    for (const strategy of [row, row.subresourceStrategies.resize]) {
      const pod = copyJson(old);
      row.defaults(pod);
      strategy.prepareForUpdate(pod, old, context);
      t.same(clausesOf(strategy.validateUpdate(pod, old, context)), [], qosClass);
    }
  }
});
