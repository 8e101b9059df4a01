import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { cronjobs, devicetaintrules, pods, statefulsets } from '../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../daemon/client/testing/fake-client.ts';
import { checkRollback } from './rollback-check.ts';

t.test('names each object that 0.6.0 would damage or not act on', async (t) => {
  const client = new FakeClient();
  const probed = (protocol) => ({ containers: [{ name: 'c', livenessProbe: { httpGet: { port: 80, protocol } } }] });
  client.seed(pods, pod('plain', probed('HTTP1')), pod('h2', probed('HTTP2')));
  const metadata = { namespace: 'shop', name: 'x' };
  client.seed(statefulsets, { metadata, spec: { updateStrategy: { type: 'Recreate' } } });
  const template = { spec: { volumes: [{ name: 'v', projected: { sources: [{}, { podCertificate: {} }] } }] } };
  client.seed(cronjobs, { metadata, spec: { jobTemplate: { spec: { template } } } });
  client.seed(devicetaintrules, { metadata: { name: 'worn' }, spec: {} });

  t.same(await checkRollback(client), [
    {
      object: 'CronJob shop/x',
      fields: ['spec.jobTemplate.spec.template.spec.volumes[0].projected.sources[1].podCertificate'],
    },
    { object: 'Pod default/h2', fields: ['spec.containers[0].livenessProbe.httpGet.protocol'] },
    { object: 'StatefulSet shop/x', fields: ['spec.updateStrategy.type: Recreate'] },
    { object: 'DeviceTaintRule worn', fields: [] },
  ]);
});
