import fs, { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Server, ServerCredentials, type ServerWritableStream } from '@grpc/grpc-js';
import t from 'tap';
import {
  ContainerAllocateResponse,
  type DevicePluginServer,
  DevicePluginService,
  type Empty,
  type ListAndWatchResponse,
  RegistrationService,
} from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { connectService } from '../../transport/grpc/service-client.ts';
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

/** A plug-in with the devices that it is told to have. */
class FakePlugin {
  readonly #server = new Server();
  readonly #directory: string;
  #watch: ServerWritableStream<Empty, ListAndWatchResponse> | undefined;

  readonly #wantsOptionalCalls: boolean;
  /** The devices of each PreStartContainer call. */
  readonly preStarted: string[] = [];

  constructor(directory: string, wantsOptionalCalls = false) {
    this.#wantsOptionalCalls = wantsOptionalCalls;
    this.#directory = directory;
  }

  async start(devices: Readonly<Record<string, string>>): Promise<void> {
    const plugin: DevicePluginServer = {
      getDevicePluginOptions: (_, answer) =>
        answer(null, {
          preStartRequired: this.#wantsOptionalCalls,
          getPreferredAllocationAvailable: this.#wantsOptionalCalls,
        }),
      listAndWatch: (call) => {
        this.#watch = call;
        this.tell(devices);
      },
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
        this.preStarted.push(request.devicesIds.join());
        answer(null, {});
      },
    };
    this.#server.addService(DevicePluginService, plugin);
    await new Promise<void>((resolve, reject) =>
      this.#server.bindAsync(
        `unix://${join(this.#directory, 'gpu.sock')}`,
        ServerCredentials.createInsecure(),
        (error) => (error === null ? resolve() : reject(error)),
      ),
    );
    using kubelet = connectService(RegistrationService, { target: `unix://${join(this.#directory, 'kubelet.sock')}` });
    await kubelet.register({ version: 'v1beta1', endpoint: 'gpu.sock', resourceName: resource });
  }

  tell(devices: Readonly<Record<string, string>>): void {
    this.#watch?.write({ devices: Object.entries(devices).map(([ID, health]) => ({ ID, health })) });
  }

  stop(): void {
    this.#server.forceShutdown();
  }
}

t.test('devices are counted, given out once, and remembered', async (t) => {
  // A socket's path holds 107 bytes.
  const directory = mkdtempSync(join(tmpdir(), 'balsa-devices-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  let changed = () => {};
  const nextChange = () =>
    new Promise<void>((resolve) => {
      changed = resolve;
    });
  const manager = new DeviceManager({ directory, logger, onChange: () => changed(), graceMs: 50 });
  await manager.start();
  const plugin = new FakePlugin(directory);
  const listed = nextChange();
  await plugin.start({ a: 'Healthy', b: 'Healthy', c: 'Unhealthy' });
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
  const back = new FakePlugin(directory);
  const listedAgain = nextChange();
  await back.start({ a: 'Healthy', b: 'Healthy', d: 'Healthy' });
  await listedAgain;
  t.equal((await after.allocate(third, one))[0]?.envs['GPUS'], 'a', 'also by the next kubelet');
  t.equal((await after.allocate(podWithContainers('fourth', [one]), one))[0]?.envs['GPUS'], 'd');
  back.stop();
  after.stop();
});

t.test('a plug-in gets the optional calls that it asks for', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-devices-'));
  const manager = new DeviceManager({ directory, logger, onChange: () => {} });
  const plugin = new FakePlugin(directory, true);
  t.teardown(() => {
    plugin.stop();
    manager.stop();
    rmSync(directory, { recursive: true });
  });
  await manager.start();
  await plugin.start({ a: 'Healthy', b: 'Healthy', c: 'Healthy', d: 'Unhealthy' });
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

  const other = new FakePlugin(directory);
  t.teardown(() => other.stop());
  rmSync(join(directory, 'gpu.sock'), { force: true });
  await other.start({ a: 'Healthy' });
  const info = { name: 'example.com/nic', endpoint: 'gpu.sock', versions: ['v1beta1'] };
  await manager.pluginHandler((path) => join(directory, path)).register(info);
  t.ok(await until(() => manager.count('healthy')['example.com/nic'] === '1'), 'through plugins_registry');
});

t.test('a manager that could not listen tries again', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-devices-'));
  const socket = join(directory, 'kubelet.sock');
  const manager = new DeviceManager({ directory, logger, onChange: () => {} });
  const plugin = new FakePlugin(directory);
  t.teardown(() => {
    plugin.stop();
    manager.stop();
    rmSync(directory, { recursive: true });
  });
  mkdirSync(socket);
  await t.rejects(manager.start(), /EADDRINUSE/);
  rmSync(socket, { recursive: true });
  await until(() => statSync(socket, { throwIfNoEntry: false })?.isSocket());
  await plugin.start({ a: 'Healthy' });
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
