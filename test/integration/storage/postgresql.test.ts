import { existsSync } from 'node:fs';
import t from 'tap';
import { condaEnvironment } from '../../../scripts/lib/conda.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

/** A real PostgreSQL as charts run it: not as root, with an fsGroup, on a claim of the default StorageClass. */
requireRoot();
t.setTimeout(600_000);

const prefix = condaEnvironment(['postgresql=17']);
const node = createTestNode(t);

// The programs and the C library come from the host, in place of an image.
const hostPaths = [prefix, '/lib', '/lib64'].filter((path) => existsSync(path));
const container = {
  image: 'balsa.local/demo:v1',
  env: [
    { name: 'PGDATA', value: '/data/pgdata' },
    { name: 'PGHOST', value: '127.0.0.1' },
  ],
  volumeMounts: [
    { name: 'data', mountPath: '/data' },
    { name: 'users', mountPath: '/etc/passwd', subPath: 'passwd' },
    ...hostPaths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
  ],
};
const labels = { app: 'db' };
const objects = [
  {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'users' },
    data: { passwd: 'postgres:x:999:999::/:/bin/sh\n' },
  },
  {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'db' },
    spec: {
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          securityContext: { runAsUser: 999, runAsGroup: 999, fsGroup: 999 },
          initContainers: [
            {
              ...container,
              name: 'initdb',
              // It takes more memory than the server's limit.
              command: [
                'sh',
                '-ec',
                `dd if=/dev/zero of=/dev/null bs=200M count=1; test -e $PGDATA/PG_VERSION || ${prefix}/bin/initdb --no-sync --no-locale`,
              ],
              resources: { limits: { memory: '512Mi' } },
            },
          ],
          containers: [
            {
              ...container,
              name: 'postgres',
              command: [`${prefix}/bin/postgres`, '-c', 'unix_socket_directories=', '-c', 'shared_buffers=16MB'],
              resources: { limits: { memory: '160Mi' } },
            },
          ],
          volumes: [
            { name: 'users', configMap: { name: 'users' } },
            ...hostPaths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
          ],
        },
      },
      volumeClaimTemplates: [
        {
          metadata: { name: 'data' },
          spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '100Mi' } } },
        },
      ],
    },
  },
];

const sql = (query: string) =>
  node.kubectl(['exec', 'db-0', '-c', 'postgres', '--', `${prefix}/bin/psql`, '-Atc', query]);
const serves = () => eventually('PostgreSQL answers', async () => (await sql('select 1')) === '1\n', 180_000);

await t.test('what PostgreSQL has committed outlives its pod', async (t) => {
  await node.start();
  await node.kubectl(['create', '-f', '-'], { input: objects.map((object) => JSON.stringify(object)).join('\n') });
  await serves();
  await sql("create table notes (text text); insert into notes values ('precious')");
  await node.kubectl(['delete', 'pod', 'db-0', '--timeout=120s']);
  await serves();
  t.equal(await sql('select text from notes'), 'precious\n');
  t.equal(await node.kubectl(['get', 'pod', 'db-0', '-o', 'jsonpath={..restartCount}']), '0 0');
});
