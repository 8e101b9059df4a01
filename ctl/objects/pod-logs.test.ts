import t from 'tap';
import { LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { isAboutToStart, logPrinter } from './pod-logs.ts';

t.test('a log that is printed twice repeats nothing, however it is cut into chunks', async (t) => {
  const reads = [
    ['on', 'e\n'],
    ['o', 'ne\ntw', 'o\n'],
  ];
  const client = { logs: () => reads.shift()!.map((text) => ({ chunk: Buffer.from(text) })) };
  let output = '';
  const print = logPrinter(client as never, LogsRequest.create(), (chunk) => (output += chunk));
  await print();
  t.equal(output, 'one\n');
  await print();
  t.equal(output, 'one\ntwo\n');
});

t.test('a follower waits only for a container that is on its way to its first start', async (t) => {
  const waits = (status?: object) =>
    isAboutToStart(
      { status: { phase: 'Pending', containerStatuses: status && [{ name: 'a', ...status }] } } as never,
      'a',
    );
  const waiting = (reason: string) => ({ state: { waiting: { reason } } });
  t.ok(waits(), 'no kubelet has reported yet');
  t.ok(waits(waiting('ContainerCreating')));
  t.ok(waits(waiting('PodInitializing')));
  t.notOk(waits(waiting('ImagePullBackOff')));
  t.notOk(waits({ ...waiting('ContainerCreating'), lastState: { terminated: { exitCode: 1 } } }));
  t.notOk(waits({ state: { running: {} } }));
  t.notOk(waits({ name: 'other', ...waiting('ContainerCreating') }), 'the pod has no such container');
});
