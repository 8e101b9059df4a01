// An only replica with data behind a Service, on a real node.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(480_000);

const node = createTestNode(t);

/** The program takes a while to shut down, as a database does. */
const manifest = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: db }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Mi } } }
---
apiVersion: v1
kind: Service
metadata: { name: db }
spec: { selector: { app: db }, ports: [{ port: 8080 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      volumes: [{ name: data, persistentVolumeClaim: { claimName: db } }]
      containers:
        - name: db
          image: balsa.local/demo:v1
          volumeMounts: [{ name: data, mountPath: /data }]
          command:
            - sh
            - -c
            - |
              trap 'sleep 3; echo stop >> /data/log; exit' TERM
              echo start >> /data/log
              httpd -p 8080 -h /data
              sleep 9999 & wait
`;

await t.test('an only replica with data starts after its predecessor has stopped', async (t) => {
  await node.start();
  await node.apply(manifest);
  await node.kubectl(['rollout', 'status', 'deployment/db', '--timeout=120s']);
  const directory = await node.kubectl(['get', 'pv', '-o', 'jsonpath={.items[0].spec.local.path}']);
  const logAfterStart = (count: number) =>
    eventually(`start number ${count}`, async () => {
      const lines = readFileSync(join(directory, 'log'), 'utf8').trim().split('\n');
      return lines.filter((line) => line === 'start').length === count && lines.join(' ');
    });
  await logAfterStart(1);

  await node.kubectl(['delete', 'pod', '-l', 'app=db', '--wait=false']);
  t.equal(await logAfterStart(2), 'start stop start', 'after a deletion');
  await node.kubectl(['rollout', 'restart', 'deployment/db']);
  t.equal(await logAfterStart(3), 'start stop start stop start', 'in a rollout');

  await node.kubectl(['set', 'image', 'deployment/db', 'db=balsa.local/demo:typo']);
  await eventually('the failed pull', async () => /ErrImage|PullBackOff/.test(await node.kubectl(['get', 'pods'])));
  await node.kubectl(['rollout', 'undo', 'deployment/db']);
  await node.kubectl(['rollout', 'status', 'deployment/db', '--timeout=120s']);
  t.equal(await logAfterStart(3), 'start stop start stop start', 'a mistyped tag and its rollback stop nothing');
});
