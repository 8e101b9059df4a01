import t from 'tap';
import { podQosClass } from './pod-qos.ts';

const both = { cpu: '1', memory: '1Gi' };
const guaranteed = { requests: both, limits: both };

t.test('pod-level resources decide the class only if they name CPU or memory', async (t) => {
  const classOf = (resources: object) => podQosClass({ spec: { resources, containers: [{ resources: guaranteed }] } });
  t.equal(classOf({ requests: { cpu: '2' } }), 'Burstable');
  t.equal(classOf({}), 'Guaranteed');
  t.equal(classOf({ limits: { 'hugepages-2Mi': '2Mi' } }), 'Guaranteed');
});
