import t from 'tap';
import { catalogKey, importCatalog } from '../../apimachinery/balsa/image-sharing.ts';
import { controlPlaneLabel } from '../../apimachinery/node-roles.ts';
import { node, pod } from '../../apimachinery/testing/objects.ts';
import { configmaps, nodes, pods } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { orphansAnnotation } from '../../volumes/directories/rules/volume.ts';
import { trashAnnotation } from '../../volumes/trash/rules/trash.ts';
import { removeNode } from './node-removal.ts';

const name = 'localhost/app:1';
const build = (id: string, imported = true) => ({ name, id: `sha256:${id}`, imported });

interface Situation {
  /** The images of each node. The node `leaving` is removed, and `server` is a server. */
  readonly images?: Record<string, object[]>;
  readonly recorded?: string;
  readonly isServer?: boolean;
  readonly isDown?: boolean;
  readonly copyFails?: boolean;
  readonly annotations?: Record<string, string>;
  readonly pods?: readonly object[];
  readonly backupDirectory?: string;
  readonly accepted?: readonly string[];
}

/** Follows a removal until it stops at losses, or until it makes its first change. */
async function remove(situation: Situation) {
  const { images = {}, recorded, isServer, isDown, annotations, accepted = [] } = situation;
  const client = new FakeClient();
  for (const one of ['agent', 'leaving', 'server']) {
    const labels = one === 'server' || (one === 'leaving' && isServer) ? { [controlPlaneLabel]: 'true' } : {};
    const conditions = [{ type: 'Ready', status: one === 'leaving' && isDown ? 'Unknown' : 'True' }];
    const status = { conditions, nodeInfo: { architecture: 'amd64' }, images: [{ names: [name] }] };
    client.seed(nodes, { ...node(one), metadata: { name: one, labels, annotations }, status });
  }
  const entry = JSON.stringify({ name, ids: [`sha256:${recorded}`] });
  if (recorded) client.seed(configmaps, { metadata: importCatalog, data: { [catalogKey(name, 'amd64')]: entry } });
  client.seed(pods, ...(situation.pods ?? []));

  const firstChange = new Error('the first change');
  client.patch = client.create = () => Promise.reject(firstChange);
  const copiedTo: string[] = [];
  const members = [{ id: 1n, name: 'server' }, ...(isServer ? [{ id: 2n, name: 'leaving' }] : [])];
  const removal = {
    client,
    store: { store: { members: async () => members } },
    ownName: 'server',
    images: {
      list: async (on: string) => images[on] ?? [],
      async copy({ to }) {
        if (situation.copyFails) throw new Error('the disk is full');
        copiedTo.push(to);
      },
    },
    unsharedBackupDirectory: async () => situation.backupDirectory,
  };

  const request = { node: 'leaving', drainSeconds: 1, force: true, stopsAtLosses: true, accepted };
  const administrator = { name: 'admin', groups: ['system:masters'] };
  const [flags, texts]: string[][] = [[], []];
  try {
    for await (const { text, flag } of removeNode(removal, administrator, request, new AbortController().signal)) {
      texts.push(text);
      if (flag !== '') flags.push(flag);
    }
    return { goesOn: false, flags, copiedTo, text: texts.join('\n') };
  } catch (error) {
    if (error !== firstChange) throw error;
    return { goesOn: true, flags, copiedTo, text: texts.join('\n') };
  }
}

t.test('the last copy of an imported image goes to another node first', async (t) => {
  const copiesOf = async (situation: Situation) => {
    const { goesOn, copiedTo } = await remove(situation);
    return goesOn && copiedTo;
  };
  const leaving = [build('a')];
  t.strictSame(await copiesOf({ images: { leaving }, recorded: 'a' }), ['server']);
  t.strictSame(await copiesOf({ images: { leaving }, isServer: true }), ['server'], "a server's preloaded image");
  t.strictSame(await copiesOf({ images: { leaving, server: [build('b')] }, recorded: 'a' }), ['agent']);

  t.strictSame(await copiesOf({ images: { leaving, agent: leaving }, recorded: 'a' }), [], 'another node has it');
  t.strictSame(await copiesOf({ images: { leaving, agent: [build('b')] }, recorded: 'b' }), [], 'an outdated build');
  t.strictSame(await copiesOf({ images: { leaving: [build('a', false)] } }), [], 'a pulled image');
});

t.test('an image that cannot be copied stops the removal, until its loss is accepted', async (t) => {
  const images = { leaving: [build('a')] };
  const situations = {
    'only an agent vouches for it': { images },
    'the copy fails': { images, recorded: 'a', copyFails: true },
    'the node is down': { recorded: 'a', isDown: true },
  };
  for (const [why, situation] of Object.entries(situations)) {
    const { goesOn, flags, copiedTo, text } = await remove(situation);
    t.strictSame([goesOn, flags, copiedTo], [false, ['--yes'], []], why);
    t.match(text, `no other node has these imported images: ${name}`);
    t.match(await remove({ ...situation, accepted: ['--yes'] }), { goesOn: true, text: name });
  }
});

t.test('pods and files that would not come back stop the removal of a running node', async (t) => {
  const volumes = [
    { name: 'work', emptyDir: {} },
    { name: 'data', hostPath: { path: '/srv/data' } },
  ];
  const containers = [{ name: 'main', volumeMounts: [{ name: 'data', mountPath: '/data' }] }];
  const situation = {
    isServer: true,
    pods: [pod('bare', { nodeName: 'leaving', volumes, containers })],
    annotations: { [orphansAnnotation]: JSON.stringify(['/v/pvc-1_shop_db']), [trashAnnotation]: 't1234567' },
    backupDirectory: '/backups',
  };
  const { flags, text } = await remove(situation);
  t.strictSame(flags, ['--force', '--delete-emptydir-data', '--yes', '--leave-volumes', '--leave-volumes', '--yes']);
  t.match(text, /no controller.*emptyDir volume work.*hostPath \/srv\/data.*pvc-1_shop_db.*trash.*\/backups/s);

  t.strictSame((await remove({ ...situation, accepted: flags.slice(0, 2) })).flags, flags.slice(2));
  t.ok((await remove({ ...situation, accepted: text.split('\n') })).goesOn, 'the user has answered for each');
  t.match(await remove({ ...situation, isServer: false, isDown: true }), { goesOn: true, text: 'no controller' });
});
