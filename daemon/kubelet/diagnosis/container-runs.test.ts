import t from 'tap';
import { diagnosisOf, isDiagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { configmaps, pods } from '../../apimachinery/types/resources.ts';
import { RuntimeError } from '../../host/runtime-error.ts';
import { until } from '../../lib/testing/eventually.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

t.test('a diagnosis outlives the kubelet, and ends with its failure', async (t) => {
  const node = await startHollowNode(t);
  await node.create('web', {}, { envFrom: [{ configMapRef: { name: 'settings' } }] });
  const pod = await node.until('web', (one) => diagnosisOf(one, 'StartFailed', 'web'));
  t.match(diagnosisOf(pod, 'StartFailed', 'web'), {
    reason: 'ConfigMapNotFound',
    field: 'envFrom[0].configMapRef.name',
  });
  t.match(await node.warning('web', 'Diagnosis'), 'ConfigMap settings does not exist. Next: create it');
  await node.restart();
  await node.client.create(configmaps, { metadata: { name: 'settings', namespace: 'default' } });
  t.strictSame((await node.inPhase('web', 'Running')).status.conditions.filter(isDiagnosis), []);
});

t.test('a start that is refused again is not inspected again', async (t) => {
  const node = await startHollowNode(t);
  const { runtime } = node;
  let [attempts, looks] = [0, 0];
  runtime.imageConfig = async () => {
    looks++;
    return { entrypoint: [], cmd: [], workingDir: '' };
  };
  const third = new Promise((resolve) => {
    runtime.createContainer = async () => {
      if (++attempts === 3) resolve(looks);
      throw new RuntimeError('Unknown', 'words of a new runtime');
    };
  });
  await node.create('web');
  t.equal(await third, 4, "one look at each attempt's architecture, and one inspection");
  const pod = await node.until('web', (one) => diagnosisOf(one, 'StartFailed', 'web'));
  t.equal(diagnosisOf(pod, 'StartFailed', 'web').reason, 'NoCommand');
});

t.test("an inspection that hangs holds up neither the pod's status nor its end", async (t) => {
  const node = await startHollowNode(t);
  const { pod } = await node.run('web', { restartPolicy: 'Never' });
  node.runtime.imageConfig = () => new Promise(() => {});
  node.exit('web', 127);
  await node.until('web', ({ status }) => status.containerStatuses[0].state.terminated);
  await node.client.delete(pods, pod.metadata);
  await until(() => node.runtime.containers.size === 0);
  t.pass();
});
