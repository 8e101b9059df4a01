import t from 'tap';
import { pod, workload } from '../../apimachinery/testing/objects.ts';
import { judgeObjects } from '../judge.ts';
import { listOf } from '../testing/objects.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const controlledBy = (apiVersion: string, kind: string) => ({
  ownerReferences: [{ apiVersion, kind, name: 'db', uid: kind, controller: true }],
});
const ofOperator = controlledBy('example.org/v1', 'Database');
const ofSet = controlledBy('apps/v1', 'StatefulSet');

function instance(role: string, ready: string, metadata: object) {
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: ready }] };
  return { ...pod(role, { nodeName: 'a' }, { labels: { app: 'db', role }, ...metadata }, status), kind: 'Pod' };
}

function stopping(role: string, owner: object, { forSeconds = 40, ready = 'False' } = {}) {
  const deletionTimestamp = new Date(now + (1800 - forSeconds) * 1000).toISOString();
  return instance(role, ready, { ...owner, name: 'old', deletionTimestamp, deletionGracePeriodSeconds: 1800 });
}

const service = (owner: object = {}, selector: object = { app: 'db', role: 'primary' }) => ({
  kind: 'Service',
  metadata: { namespace: 'default', name: 'db-rw', ...owner },
  spec: { selector },
});

const statefulSet = (replicas: number) => ({
  ...workload('db', { replicas }),
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { namespace: 'default', name: 'db', uid: 'StatefulSet' },
});

async function problemsOf(...objects: object[]): Promise<string[]> {
  const { problems } = await judgeObjects(listOf(objects), now);
  return problems.map(({ level, summary, cause }) => `${level}: ${summary}: ${cause}`);
}

t.test('an application is down while its Service waits for a pod to stop', async (t) => {
  const cause = 'pod old is still shutting down, and these Services have no ready endpoint: db-rw';
  const standby = instance('standby', 'True', ofOperator);
  for (const role of ['primary', 'demoted'])
    t.strictSame(await problemsOf(stopping(role, ofOperator), standby, service(ofOperator)), [
      `down: database/db in default is down: ${cause}`,
    ]);
  t.strictSame(await problemsOf(stopping('primary', ofSet), statefulSet(1), service()), [
    `down: statefulset/db in default is down: ${cause}`,
  ]);
});

for (const [name, objects] of Object.entries({
  'that has just begun to stop': [stopping('primary', ofOperator, { forSeconds: 20 }), service(ofOperator)],
  'that still serves': [stopping('primary', ofOperator, { ready: 'True' }), service(ofOperator)],
  'whose successor serves': [
    stopping('demoted', ofOperator),
    instance('primary', 'True', ofOperator),
    service(ofOperator),
  ],
  'beside the Service of another owner': [stopping('demoted', ofOperator), service()],
  'beside a Service for other pods': [stopping('demoted', ofOperator), service(ofOperator, { app: 'ui', tier: 'web' })],
  'without a controller': [stopping('primary', {}), service()],
  'whose workload is scaled to zero': [stopping('primary', ofSet), statefulSet(0), service()],
  'whose workload is deleted': [stopping('primary', ofSet), service()],
}))
  t.test(`a stopping pod ${name} is no problem`, async (t) => t.strictSame(await problemsOf(...objects), []));
