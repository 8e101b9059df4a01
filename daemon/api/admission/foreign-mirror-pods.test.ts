import t from 'tap';
import { mirrorAnnotation } from '../../apimachinery/mirror-pod.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { serveApi } from '../testing/serve-api.ts';
import { denyForeignMirrorPods } from './foreign-mirror-pods.ts';

t.test('a node creates mirror pods only in kube-system, and they stay mirror pods', async (t) => {
  const { server } = await serveApi(t, { settings: { enableAdmissionPlugins: [denyForeignMirrorPods.name] } });
  const kubelet = server.api.clientFor({ name: 'system:node:a', groups: ['system:nodes'] });
  const { uid = '' } = (await kubelet.create(nodes, { metadata: { name: 'a' }, spec: {} })).metadata;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name: 'a', uid, controller: true }];
  const create = (namespace: string) =>
    kubelet.create(pods, {
      metadata: { namespace, name: 'web', annotations: { [mirrorAnnotation]: '' }, ownerReferences },
      spec: { nodeName: 'a', containers: [{ name: 'web', image: 'web' }] },
    });

  await t.rejects(create('default'), /allows mirror pods only in kube-system/);
  await create('kube-system');
  const unmarked = { metadata: { annotations: { [mirrorAnnotation]: null } } };
  await t.rejects(
    kubelet.patch(pods, { namespace: 'kube-system', name: 'web' }, unmarked, { type: 'merge', subresource: 'status' }),
    /mirror pod annotation/,
  );
});
