import t from 'tap';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { createCa } from '../../../daemon/transport/tls/certificate.ts';
import { ranked } from '../conclusion.ts';
import { isTrouble } from '../explanation.ts';
import { checkObject } from '../kinds.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';

const ago = (minutes: number): string => new Date(Date.now() - minutes * 60_000).toISOString();
const objectOf = (kind: string, name: string, rest: object, apiVersion = 'v1') =>
  ({ apiVersion, kind, metadata: { namespace: 'shop', name, uid: name }, ...rest }) as KubernetesObject;

const troublesOf = (object: KubernetesObject, held: Record<string, KubernetesObject[]>) =>
  walkFrom(object, checkObject, thoroughFacts(held)).filter(isTrouble);

const podWith = (type: string, reason: string, container = {}) =>
  objectOf('Pod', 'web', {
    spec: {
      nodeName: 'a',
      restartPolicy: 'Always',
      containers: [{ name: 'web', image: 'web:1' }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'uploads' } }],
    },
    status: {
      phase: 'Running',
      conditions: [
        { type: 'Ready', status: 'True' },
        { type, status: 'True', reason },
      ],
      containerStatuses: [{ name: 'web', ready: true, state: { running: { startedAt: ago(8) } }, ...container }],
    },
  });

t.test('a full claim is a fault of the claim and of its pod, and the remedy grows it', async (t) => {
  const storage = { storage: '320Mi' };
  const spec = { storageClassName: 'sized', resources: { requests: storage } };
  const claim = objectOf('PersistentVolumeClaim', 'uploads', { spec, status: { phase: 'Bound', capacity: storage } });
  const pod = podWith('data.balsa.io/LowOnSpace', 'Full');
  const held = { pods: [pod], persistentvolumeclaims: [claim] };
  const full = { id: 'VolumeSpace', level: 'down', command: { line: /480Mi/ } };
  t.match(troublesOf(claim, held), [full]);
  t.match(ranked(troublesOf(pod, held)), [full]);
  const filling = { pods: [podWith('data.balsa.io/LowOnSpace', 'AlmostFull')] };
  t.match(troublesOf(claim, filling), [{ id: 'VolumeSpace', level: 'will-break' }]);
});

t.test('a container that keeps crashing is a fault between its crashes too', async (t) => {
  const lastState = { terminated: { exitCode: 137, reason: 'OOMKilled', startedAt: ago(9), finishedAt: ago(8) } };
  const pod = podWith('web.balsa.io/KeepsCrashing', 'OOMKilled', { restartCount: 3, lastState });
  t.match(troublesOf(pod, { pods: [pod] }), [{ id: 'OOMKilled', level: 'down' }]);
});

t.test("a Gateway's certificate near its end is a warning", async (t) => {
  const { cert } = await createCa('shop', new Date(ago(89 * 24 * 60)), 90);
  const secret = objectOf('Secret', 'tls', { data: { 'tls.crt': Buffer.from(cert).toString('base64') } });
  const listeners = [{ protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'tls' }] } }];
  const gateway = objectOf('Gateway', 'main', { spec: { listeners } }, 'gateway.networking.k8s.io/v1');
  t.match(
    troublesOf(gateway, { secrets: [secret] }).filter(({ id }) => id === 'Certificate'),
    [{ level: 'will-break', summary: /^the certificate in the Secret tls expires on/ }],
  );
});
