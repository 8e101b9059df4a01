import { eventually } from '../../../harness/test-node.ts';
import { samples } from '../samples.ts';
import { type Survey, writeFile } from './survey.ts';

const keys = (name: string, bytes: number) => ({
  keys: [{ name, secret: Buffer.alloc(bytes, name).toString('base64') }],
});

/** Each way to name resources, with a key of its own. */
export const encryption = {
  apiVersion: 'apiserver.config.k8s.io/v1',
  kind: 'EncryptionConfiguration',
  resources: [
    { resources: ['events'], providers: [{ identity: {} }] },
    {
      resources: ['secrets', 'services', 'nodes', 'things.a.example.com'],
      providers: [{ aesgcm: keys('named', 32) }, { identity: {} }],
    },
    { resources: ['*.apps', '*.b.example.com'], providers: [{ aescbc: keys('group', 16) }] },
    { resources: ['*.'], providers: [{ aesgcm: keys('core', 24) }] },
    { resources: ['*.*'], providers: [{ aescbc: keys('all', 32) }] },
  ],
};

const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];

/** Under which keys objects are stored, and what they are sealed with. */
export const storage: Survey = async (directory) => {
  const encryptionConfig = writeFile(directory, 'encryption', encryption);
  return {
    settings: { encryptionConfig },
    flags: { 'encryption-provider-config': encryptionConfig },
    async visit({ admin, server, see }) {
      const seeStored = async (collection: string, object: object) => {
        const { code, body } = await admin.post(collection, object);
        const revision = Number(body.metadata.resourceVersion);
        if (code !== 201) return see(collection, body.message);
        const { kvs } = await server.store.range({
          key: Buffer.from('/registry/'),
          rangeEnd: Buffer.from('/registry0'),
          revision,
        });
        const { key, value, lease } = kvs.find(({ modRevision }) => modRevision === revision)!;
        const sealed = /^k8s:enc:\w+:v1:\w+:/.exec(value.toString('latin1'))?.[0];
        see(collection, { key: key.toString(), sealed, isLeased: Boolean(lease) });
      };
      await admin.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
      for (const { collection, object } of samples().filter((one) =>
        /^(?!MutatingAdmissionPolicy).*#0/.test(one.title),
      ))
        await seeStored(collection, object);
      for (const group of ['a.example.com', 'b.example.com', 'c.example.com']) {
        const spec = { group, scope: 'Cluster', names: { plural: 'things', kind: 'Thing' }, versions };
        await admin.post(definitions, { metadata: { name: `things.${group}` }, spec });
        const things = `/apis/${group}/v1/things`;
        await eventually(things, async () => (await admin.get(things)).code === 200);
        await seeStored(things, { apiVersion: `${group}/v1`, kind: 'Thing', metadata: { name: 'a' } });
      }
    },
  };
};
