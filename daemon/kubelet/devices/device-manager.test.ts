import fs, { mkdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Server } from '@grpc/grpc-js';
import t, { type Test } from 'tap';
import {
  ContainerAllocateResponse,
  type DevicePluginServer,
  DevicePluginService,
  RegistrationService,
} from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { connectService } from '../../transport/grpc/service-client.ts';
import { listenGrpc } from '../testing/grpc-server.ts';
import { DeviceAssignments } from './device-assignments.ts';
import { DeviceManager } from './device-manager.ts';

const logger = createLogger('test', 'silent');
const resource = 'example.com/gpu';
const container = (name: string, count: string): Container => ({
  name,
  resources: { limits: { [resource]: count } },
});
const podWithContainers = (uid: string, containers: Container[], initContainers: Container[] = []): Pod =>
  pod(uid, { containers, initContainers }, { uid });

/** Starts and registers a plug-in whose devices have this health. `preStarted` has the devices of each PreStartContainer call. */
async function startPlugin(t: Test, directory: string, devices: Record<string, string>, wantsOptionalCalls = false) {
  const preStarted: string[] = [];
  const server = new Server();
  const stop = () => server.forceShutdown();
  t.teardown(stop);
  server.addService(DevicePluginService, {
    getDevicePluginOptions: (_, answer) =>
      answer(null, { preStartRequired: wantsOptionalCalls, getPreferredAllocationAvailable: wantsOptionalCalls }),
    listAndWatch: (call) => call.write({ devices: Object.entries(devices).map(([ID, health]) => ({ ID, health })) }),
    getPreferredAllocation: ({ request }, answer) =>
      answer(null, {
        containerResponses: request.containerRequests.map(({ availableDeviceIds, allocationSize }) => ({
          deviceIds: availableDeviceIds.slice(-allocationSize),
        })),
      }),
    allocate: ({ request }, answer) =>
      answer(null, {
        containerResponses: request.containerRequests.map(({ devicesIds }) =>
          ContainerAllocateResponse.fromPartial({ envs: { GPUS: devicesIds.join(',') } }),
        ),
      }),
    preStartContainer: ({ request }, answer) => {
      preStarted.push(request.devicesIds.join());
      answer(null, {});
    },
  } satisfies DevicePluginServer);
  await listenGrpc(server, `unix://${directory}/gpu.sock`);
  using kubelet = connectService(RegistrationService, { target: `unix://${directory}/kubelet.sock` });
  await kubelet.register({ version: 'v1beta1', endpoint: 'gpu.sock', resourceName: resource });
  return { preStarted, stop };
}

t.test('devices are counted, given out once, and remembered', async (t) => {
  const directory = temporaryDirectory(t);
  let changed = () => {};
  const nextChange = () =>
    new Promise<void>((resolve) => {
      changed = resolve;
    });
  const manager = new DeviceManager({ directory, logger, onChange: () => changed(), graceMs: 50 });
  await manager.start();
  const listed = nextChange();
  const plugin = await startPlugin(t, directory, { a: 'Healthy', b: 'Healthy', c: 'Unhealthy' });
  await listed;
  t.same(manager.count('all'), { [resource]: '3' });
  t.same(manager.count('healthy'), { [resource]: '2' });

  const gpus = async (of: Pod, name: Container): Promise<string | undefined> =>
    (await manager.allocate(of, name))[0]?.envs['GPUS'];
  const one = container('c', '1');
  const first = podWithContainers('first', [one], [container('init', '1')]);
  t.equal(await gpus(first, container('init', '1')), 'a');
  t.equal(await gpus(first, one), 'a', 'what an init container had is free for the pod');
  t.equal(await gpus(podWithContainers('second', [one]), one), 'b');
  t.equal(await gpus(first, one), 'a', 'a container that starts again has the same');
  const third = podWithContainers('third', [one]);
  await t.rejects(
    manager.allocate(third, one),
    /^requested number of devices unavailable for example.com\/gpu. Requested: 1, Available: 0$/,
  );
  t.same(await manager.allocate(third, { name: 'plain' }), []);

  await manager.keepOnly(new Set(['second', 'third']));
  t.equal(await gpus(third, one), 'a', 'free when its pod has gone');

  const gone = nextChange();
  plugin.stop();
  await gone;
  t.same(manager.count('all'), { [resource]: '3' });
  t.same(manager.count('healthy'), { [resource]: '0' });
  await nextChange();
  t.same(manager.count('all'), { [resource]: '0' }, 'it did not come back in time');
  manager.stop();

  const after = new DeviceManager({ directory, logger, onChange: () => changed() });
  const away = /the device plugin for example.com\/gpu has not registered/;
  await t.rejects(after.allocate(third, one), away, 'no restart without the device, even before the manager listens');
  await after.start();
  await t.rejects(after.allocate(podWithContainers('new', [one]), one), away, 'nor a first start');
  t.same(after.count('healthy'), { [resource]: '0' });
  const dongle = { name: 'c', resources: { limits: { 'example.com/dongle': '1' } } };
  t.same(await after.allocate(third, dongle), [], "an administrator's resource needs no plug-in");
  const listedAgain = nextChange();
  await startPlugin(t, directory, { a: 'Healthy', b: 'Healthy', d: 'Healthy' });
  await listedAgain;
  t.equal((await after.allocate(third, one))[0]?.envs['GPUS'], 'a', 'also by the next kubelet');
  t.equal((await after.allocate(podWithContainers('fourth', [one]), one))[0]?.envs['GPUS'], 'd');
  after.stop();
});

t.test('a plug-in gets the optional calls that it asks for', async (t) => {
  const directory = temporaryDirectory(t);
  const manager = new DeviceManager({ directory, logger, onChange: () => {} });
  t.teardown(() => manager.stop());
  await manager.start();
  const plugin = await startPlugin(t, directory, { a: 'Healthy', b: 'Healthy', c: 'Healthy', d: 'Unhealthy' }, true);
  await until(() => manager.count('healthy')[resource] === '3');
  const [init, one, two] = ['init', 'one', 'two'].map((name) => container(name, '1'));
  const both = podWithContainers('both', [one, two], [init]);
  for (const next of [init, one, two, one]) await manager.allocate(both, next);
  t.same(plugin.preStarted, ['c', 'c', 'b', 'c'], "only one container takes over the init container's device");
  t.match(manager.assignedTo('both', 'two'), [{ resourceName: resource, deviceIds: ['b'] }]);
  t.same(
    manager.allocatable().flatMap(({ deviceIds }) => deviceIds),
    ['a', 'b', 'c'],
  );

  plugin.stop();
  await until(() => manager.count('healthy')[resource] === '0');
  await t.rejects(manager.allocate(both, one), /Unavailable/, 'no start without PreStartContainer');

  rmSync(join(directory, 'gpu.sock'), { force: true });
  await startPlugin(t, directory, { a: 'Healthy' });
  const info = { name: 'example.com/nic', endpoint: 'gpu.sock', versions: ['v1beta1'] };
  await manager.pluginHandler((path) => join(directory, path)).register(info);
  t.ok(await until(() => manager.count('healthy')['example.com/nic'] === '1'), 'through plugins_registry');
});

t.test('a manager that could not listen tries again', async (t) => {
  const directory = temporaryDirectory(t);
  const socket = join(directory, 'kubelet.sock');
  const manager = new DeviceManager({ directory, logger, onChange: () => {} });
  t.teardown(() => manager.stop());
  mkdirSync(socket);
  await t.rejects(manager.start(), /EADDRINUSE/);
  rmSync(socket, { recursive: true });
  await until(() => statSync(socket, { throwIfNoEntry: false })?.isSocket());
  await startPlugin(t, directory, { a: 'Healthy' });
  t.equal(await until(() => manager.count('healthy')[resource] === '1'), true);
});

t.test('on a full disk devices are freed, and none is assigned', async (t) => {
  const file = join(t.testdir(), 'assignments.json');
  const assignments = new DeviceAssignments(file);
  const assignment = (podUid: string) => ({ podUid, container: 'c', resource, deviceIds: [podUid], access: '' });
  const failNextWrite = (): void => {
    const writes = t.capture(fs, 'writeFileSync', () => {
      writes.restore();
      fs.writeFileSync('/dev/full', 'x');
    });
  };
  assignments.add(assignment('a'));
  failNextWrite();
  t.throws(() => assignments.add(assignment('b')), { code: 'ENOSPC' });
  t.same([...assignments.taken(resource)], ['a']);
  failNextWrite();
  assignments.keepOnly(new Set());
  t.same([...assignments.taken(resource)], []);
});
