import t from 'tap';
import { node, pod } from '../apimachinery/testing/objects.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { events, namespaces, nodes, pods, serviceaccounts } from '../apimachinery/types/resources.ts';
import { createLogger } from '../lib/logger.ts';
import { startInProcessCluster } from '../node/testing/in-process-cluster.ts';

const namespace = 'x';
const podWithCpu = (name: string, cpu: string): Pod =>
  pod(name, { automountServiceAccountToken: false, requests: { cpu } }, { namespace });

t.test('schedules through the API with the rights of the scheduler alone', async (t) => {
  const complaints: string[] = [];
  const logger = createLogger('scheduler', 'silent');
  const note = (_fields: object, message?: string) => void complaints.push(`${message} ${JSON.stringify(_fields)}`);
  logger.warn = note as typeof logger.warn;
  logger.error = note as typeof logger.error;
  const server = await startInProcessCluster({ scheduler: true, logger });
  t.teardown(() => server.stop());
  const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await admin.create(namespaces, { metadata: { name: namespace }, spec: {} });
  await admin.create(serviceaccounts, { metadata: { name: 'default', namespace } });

  /** The pod once it is as wanted; the watch tells, no clock does. */
  const podWhen = async (name: string, wanted: (object: Pod) => boolean): Promise<Pod> => {
    const abort = new AbortController();
    for await (const { type, object } of admin.watch(pods, { namespace, signal: abort.signal })) {
      if (type !== 'ERROR' && object.metadata?.name === name && wanted(object as Pod)) {
        abort.abort();
        return object as Pod;
      }
    }
    throw new Error('watch ended');
  };
  const scheduledCondition = ({ status }: Pod) => status?.conditions?.find(({ type }) => type === 'PodScheduled');

  await admin.create(pods, podWithCpu('first', '1'));
  const waiting = await podWhen('first', (object) => scheduledCondition(object)?.status === 'False');
  t.match(scheduledCondition(waiting), { reason: 'Unschedulable', message: 'no nodes available to schedule pods' });
  const created = await admin.create(nodes, node('n', { capacity: { cpu: '2' } }));
  // Admission taints a new node; the node lifecycle controller, which does not run here, takes that back when it is ready.
  await admin.update(nodes, { ...created, spec: {} });
  t.equal((await podWhen('first', (object) => Boolean(object.spec.nodeName))).spec.nodeName, 'n');
  await admin.create(pods, podWithCpu('second', '2'));
  const rejected = await podWhen('second', (object) => scheduledCondition(object)?.status === 'False');
  t.equal(
    scheduledCondition(rejected)?.message,
    '0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.',
  );
  await admin.delete(pods, { namespace, name: 'first' }, { gracePeriodSeconds: 0 });
  const bound = await podWhen('second', (object) => Boolean(object.spec.nodeName));
  t.match(scheduledCondition(bound), { status: 'True' });
  await server.stopComponents();
  const list = await admin.list(events, { namespace });
  const told = list.items.map(
    ({ type, reason, message, involvedObject }) => `${type} ${reason} ${involvedObject.name}: ${message}`,
  );
  t.ok(told.includes('Normal Scheduled first: Successfully assigned x/first to n'), told.join('\n'));
  t.ok(told.includes('Warning FailedScheduling first: no nodes available to schedule pods'), told.join('\n'));
  t.ok(told.includes('Normal Scheduled second: Successfully assigned x/second to n'));
  t.same(complaints, []);
});
