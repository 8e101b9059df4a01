import t from 'tap';
import { create, update, updateThrough } from '../testing/rules.ts';

const containers = [{ name: 'c', image: 'i' }];
const labels = { a: 'b' };
const deployment = (spec: object, replicas = 1) => ({
  spec: {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers, ...spec } },
  },
});
const withInit = (more: object) => ({ initContainers: [{ name: 'init', image: 'i', ...more }] });
const resizePolicy = [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }];
const limited = (cpu: string) => ({
  resources: { requests: { cpu: '1' }, limits: { cpu } },
  ...withInit({ resources: { requests: { cpu: '1' }, limits: { cpu: '3' } } }),
});

const breaches = {
  'volumes[0].image.reference: Required value': { volumes: [{ name: 'v', image: {} }] },
  [`initContainers[0].resizePolicy[0].restartPolicy: Invalid value: "RestartContainer": must not be set to 'RestartContainer' for non-sidecar initContainers`]:
    withInit({ resizePolicy }),
  'initContainers[0].resources.limits[cpu]: Invalid value: "3": must be less than or equal to pod limits of 2':
    limited('2'),
};

t.test('a new breach is refused, and a stored one may stay', async (t) => {
  for (const [clause, spec] of Object.entries(breaches)) {
    t.same(create('pods', { spec: { containers, ...spec } }), [`spec.${clause}`]);
    t.same(create('deployments', deployment(spec)), [`spec.template.spec.${clause}`]);
    t.same(update('deployments', deployment({}), deployment(spec)), [`spec.template.spec.${clause}`]);
    t.same(update('deployments', deployment(spec), deployment(spec, 2)), []);
  }
});

t.test('a sidecar may restart for a resize', async (t) => {
  t.same(create('deployments', deployment(withInit({ resizePolicy, restartPolicy: 'Always' }))), []);
});

t.test("a resize may not lower the pod's limit below that of an init container", async (t) => {
  const pod = (cpu: string) => ({ spec: { containers, ...limited(cpu) } });
  t.match(updateThrough('resize', 'pods', pod('3'), pod('2')), [/^spec.initContainers\[0\].resources.limits/]);
});
