// test/integration/storage/volume-import.test.ts has the files of a real containerd.
import { rmSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { sha256 } from '../../../daemon/kubelet/images/pull-records.ts';
import { ociArchive } from '../../../daemon/kubelet/testing/image-archives.ts';
import { oldGrantsOf } from './old-grants.ts';
import { findSuccessor, oldDataDir } from './old-node.ts';
import { blobPath, readOldImages } from './old-store.ts';
import { planImages } from './plan.ts';
import { sendImage } from './send.ts';

t.test('used and local images are carried, to the successor and to nodes that lack them', async (t) => {
  const local = ['r.test/spare:1', 'docker.io/rancher/klipper-lb:v1', 'docker.io/library/app:latest', 'r.test/fresh:1'];
  const images = [...local, 'r.test/stale:1', 'r.test/db:1'].map((name) => ({ name, isLocal: local.includes(name) }));
  const containerStatuses = [{ state: { waiting: { reason: 'ImagePullBackOff' } } }];
  const users = [
    { spec: { initContainers: [{ image: 'app' }] }, status: { nominatedNodeName: 'c' } },
    { spec: { volumes: [{ image: { reference: 'r.test/fresh:1', pullPolicy: 'Always' } }] } },
    { spec: { nodeName: 'b', containers: [{ image: 'r.test/db:1' }] }, status: { containerStatuses } },
  ];
  const plan = (successor) => planImages(images, users, ['a', 'b', 'c'], successor);
  t.same(
    plan('a').map(({ name, isLocal, nodes }) => `${name} ${isLocal} ${nodes}`),
    ['docker.io/library/app:latest true a', 'r.test/fresh:1 false a', 'r.test/db:1 false a,b', 'r.test/spare:1 true a'],
  );
  t.same(
    plan(undefined).map(({ nodes }) => nodes.join('')),
    ['c', 'abc', 'b', 'abc'],
  );
});

t.test('a private image stays with the pull secrets that the old kubelet knew', async (t) => {
  const records = {
    open: '{"credentialMapping":{"a":{"nodePodsAccessible":true}}}',
    private: '{"credentialMapping":{"a":{"kubernetesSecrets":[{"uid":"u"}]}}}',
    interrupted: '{}',
    torn: '{"cred',
  };
  const pulled = Object.fromEntries(Object.entries(records).map(([id, text]) => [`sha256-${sha256(id)}`, text]));
  const parent = t.testdir({ kubelet: {}, 'kubelet.k3s': { image_manager: { pulled } } });
  const grants = await Promise.all(['open', 'private', 'interrupted', 'unknown'].map((id) => oldGrantsOf(id, parent)));
  t.same(grants, [['anyone'], ['secret:u'], ['nobody'], ['anyone']]);
  await t.rejects(oldGrantsOf('torn', parent), /is damaged/);
});

t.test('an image that cannot arrive as it was is refused', async (t) => {
  const files = await ociArchive({});
  const blobs = Object.entries(files).flatMap(([path, content]) =>
    path.startsWith('blobs/') ? [[path.slice(-64), content]] : [],
  );
  const root = t.testdir({
    'io.containerd.content.v1.content': { blobs: { sha256: Object.fromEntries(blobs) } },
    'io.containerd.metadata.v1.bolt': { 'meta.db': 'torn' },
  });
  const image = { name: 'r.test/a:1', target: JSON.parse(files['index.json']).manifests[0], isUsed: true };
  const send = ({ availableBytes = 1e9 } = {}) =>
    sendImage(root, image, 'n', {
      list: async () => ({ images: [] }),
      disk: async () => ({ capacityBytes: 1e9, availableBytes }),
      startUpload() {
        const upload = { write: (_, done) => done(), cancel() {} };
        return Object.assign(upload, { answer: new Promise((end) => Object.assign(upload, { end })) });
      },
    });
  t.equal(await send(), true);
  await t.rejects(send({ availableBytes: 5e7 }), /too full/);
  const layer = blobPath(root, `sha256:${blobs[0][0]}`);
  writeFileSync(layer, 'torn');
  await t.rejects(send(), /is damaged/);
  rmSync(layer);
  await t.rejects(send(), /has not kept/);
  await t.rejects(readOldImages(root), /no readable header/);
  t.same(await readOldImages(`${root}/absent`), []);
});

t.test("k3s's data directory is that of its unit or its config.yaml, and --node names the successor", async (t) => {
  const root = t.testdir({
    a: { agent: {} },
    b: { agent: {} },
    etc: { rancher: { k3s: {} }, systemd: { system: {} } },
  });
  writeFileSync(`${root}/etc/rancher/k3s/config.yaml`, `data-dir: ${root}/a`);
  t.equal(oldDataDir(root), `${root}/a`);
  writeFileSync(`${root}/etc/systemd/system/k3s-agent.service`, `[Service]\nExecStart=/bin/k3s agent -d ${root}/b\n`);
  t.equal(oldDataDir(root), `${root}/b`);
  const nodes = [{ metadata: { name: 'new' } }];
  t.equal(await findSuccessor(root, nodes, { oldNode: 'old', node: 'older=x,old=new' }), 'new');
  t.equal(await findSuccessor(root, nodes, { oldNode: 'old' }), undefined);
});
