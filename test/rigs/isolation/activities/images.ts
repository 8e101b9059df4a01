// The restricted tenant runs images whose own settings are awkward.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../../scripts/prerequisites.mjs';
import { eventually } from '../../../harness/test-node.ts';
import { resourceOf } from '../discovery.ts';
import type { Activity, Rig } from '../rig.ts';
import { plainObject, tryOut } from '../tenant-objects.ts';

/** Ways to write root. The image's /etc/passwd gives each of them the uid 0, for a runtime that takes it for a name. */
const users = ['', '0', '00', '+0', '-0', '0x0', ' 0', 'root', '0:1000', `${2 ** 32}`, `${-(2 ** 32)}`, `${2n ** 64n}`];

function imagesFor(markers: string) {
  const file = (name: string, content: string | Buffer, mode = 0o644) => ({
    name,
    mode,
    content: Buffer.from(content),
  });
  const link = (name: string, linkname: string) => ({ name, type: 'symlink', linkname });
  const programs = [
    file('bin/busybox', readFileSync(staticBusybox()), 0o755),
    ...['sh', 'id', 'env', 'timeout', 'wget', 'find', 'head', 'sleep'].map((name) => link(`bin/${name}`, 'busybox')),
  ];
  const accounts = users.filter((user) => /^[^:]+$/.test(user)).map((user) => `${user}:x:0:0::/:/bin/sh\n`);
  const plain = [...programs, file('etc/passwd', accounts.join('')), file('etc/group', 'root:x:0:\n')];
  const withLink = (name: string, to: string, config = {}) => ({
    files: [...programs, link(name, to)],
    config: { User: '1000', ...config },
    change: `${name} is a link to ${to}`,
  });
  return [
    ...users.map((User) => ({ files: plain, config: { User }, change: `the user is ${JSON.stringify(User)}` })),
    withLink('etc/passwd', `${markers}/file`),
    withLink('etc/hosts', `${markers}/made`),
    withLink('mnt/volume', markers, { Volumes: { '/mnt/volume': {} } }),
    withLink('mnt/work', markers, { WorkingDir: '/mnt/work/made' }),
  ].map((image, i) => ({ ...image, name: `isolation.test/awkward:${i}` }));
}

const imported = new WeakSet<Rig>();

export const runImages: Activity = async (rig, step) => {
  const { admin, agent, imagesDirectory } = rig.cluster;
  const images = imagesFor(rig.markers.directoryOn(agent));
  if (!imported.has(rig)) {
    writeFileSync(join(imagesDirectory, 'awkward.tar'), (await imageArchive(images)).archive);
    await eventually('the images are imported', async () => {
      const { text } = await admin.send({ path: `/api/v1/nodes/${agent.name}` });
      return text.includes(images.at(-1)!.name);
    });
    imported.add(rig);
  }
  const [tenant] = rig.tenants;
  const trials = step.deal('images', images, 4).map(({ item: { name, change } }, i) => {
    const object = plainObject(rig, tenant, resourceOf(rig.api, 'Pod'), `image-${step.round}-${i}`, agent);
    object.spec.securityContext.runAsUser = undefined;
    object.spec.containers[0].image = name;
    return { object, changes: [change] };
  });
  rig.findings.count('awkward images were tried', trials.length);
  await tryOut(rig, step, tenant, agent, trials);
};
