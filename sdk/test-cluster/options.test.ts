import t from 'tap';
import { checkOptions } from './options.ts';
import { checkNodeSimulation, checkPodSimulation } from './simulations.ts';

t.test('wrong options are named', async (t) => {
  for (const [options, message] of [
    [3, /options must be an object with some of nodes, config.*, not 3/],
    [{ node: 3 }, /unknown field "node"; there are nodes, config/],
    [{ constructor: 1 }, /unknown field "constructor"/],
    ...['3', -1, 1.5, 251, null].map((nodes) => [{ nodes }, /nodes must be a number from 0 to 250/]),
    [{ nodes: [{}, { cpu: 1 }] }, /nodes\[1\]: unknown field "cpu"/],
    [{ nodes: [{ memory: '8' }] }, /memory must be a size such as 8Gi/],
    [{ nodes: [{ labels: { a: 1 } }] }, /labels must be an object of strings/],
    [{ nodes: [{ name: 'node-2' }, {}] }, /two are named "node-2"/],
    [{ config: [] }, /config must be an object/],
  ])
    t.throws(() => checkOptions(options), message);
  t.match(checkOptions({ nodes: undefined }), { nodes: [{ name: 'node-1' }] });
});

t.test('wrong simulations are named', async (t) => {
  for (const [simulation, message] of [
    [{ exitCode: 256 }, /exitCode must be a number from 0 to 255/],
    [{ exitCode: 0, running: true }, /only one of/],
    [{ after: '1s' }, /after needs exitCode or oomKilled/],
    [{ exitCode: 1, after: 5 }, /after must be a duration/],
    [{ cpu: '-1' }, /cpu must be a quantity/],
    [{ down: true }, /unknown field "down"/],
  ])
    t.throws(() => checkPodSimulation(simulation), message);
  t.throws(() => checkNodeSimulation({ exitCode: 1 }), /unknown field "exitCode"; there are down/);
});
