import t from 'tap';
import { NamespaceMode } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { keepingAddresses, preferringLocalImages } from './offline.ts';

const podWithIp = (name, ip, phase = 'Running') => pod(name, {}, {}, { phase, podIPs: [{ ip }] });

/** Creates a sandbox for the pod, to which the network gives `ip`. */
async function create(name, ip, network = NamespaceMode.POD) {
  const calls = [];
  const runtime = keepingAddresses(
    {
      runPodSandbox: async () => 'id',
      podSandboxStatus: async () => ({ network: { ip, additionalIps: [] } }),
      stopPodSandbox: async () => calls.push('stop'),
      removePodSandbox: async () => calls.push('remove'),
    },
    {
      pods: [podWithIp('a', '10.0.0.2'), podWithIp('b', '10.0.0.3'), podWithIp('done', '10.0.0.4', 'Succeeded')],
      withAddresses: (addresses, run) => calls.push(`ask ${addresses}`) && run(),
    },
  );
  const config = {
    metadata: { namespace: 'default', name },
    linux: { securityContext: { namespaceOptions: { network } } },
  };
  calls.push(await runtime.runPodSandbox(config, '').catch(({ message }) => message));
  return calls;
}

t.test('a sandbox gets the address that its pod had, or is removed', async (t) => {
  t.same(await create('a', '10.0.0.2'), ['ask 10.0.0.2', 'id']);
  t.match(await create('a', '10.0.0.5'), ['ask 10.0.0.2', 'stop', 'remove', /10.0.0.2 is not available/]);
  t.match(await create('static', '10.0.0.3'), ['ask ', 'stop', 'remove', /kept for another pod/]);
  t.same(await create('static', '10.0.0.4'), ['ask ', 'id']);
  t.same(await create('host', '', NamespaceMode.NODE), ['id']);
});

t.test('an image that is present is not pulled', async (t) => {
  const images = preferringLocalImages({ ensure: async (_, { imagePullPolicy }) => imagePullPolicy });
  t.equal(await images.ensure({}, { imagePullPolicy: 'Always' }), 'IfNotPresent');
  t.equal(await images.ensure({}, { imagePullPolicy: 'Never' }), 'Never');
});
