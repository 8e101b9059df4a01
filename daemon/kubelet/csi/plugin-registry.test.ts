import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import t from 'tap';
import { type PluginInfo as Info, RegistrationService } from '../../../proto/generated/pluginregistration/v1/api.ts';
import { createLogger } from '../../lib/logger.ts';
import { type PluginInfo, PluginRegistry } from './plugin-registry.ts';

const directory = mkdtempSync(join(tmpdir(), 'balsa-registry-'));

/** A plug-in that waits to be found; returns what it is told. */
async function serve(file: string, info: Info): Promise<{ told: Promise<string>; server: Server }> {
  const server = new Server();
  const told = new Promise<string>((resolve) => {
    server.addService(RegistrationService, {
      getInfo: (_: unknown, callback: (error: null, answer: Info) => void) => callback(null, info),
      notifyRegistrationStatus: (
        { request }: { request: { error: string } },
        callback: (error: null, answer: object) => void,
      ) => {
        callback(null, {});
        resolve(request.error);
      },
    });
  });
  await new Promise<void>((resolve, reject) => {
    const path = `unix://${join(directory, file)}`;
    server.bindAsync(path, ServerCredentials.createInsecure(), (error) => (error ? reject(error) : resolve()));
  });
  return { told, server };
}

t.test('plug-ins are found by their sockets, told how it went, and gone with them', async (t) => {
  const registered: PluginInfo[] = [];
  const gone = new Promise<string>((resolve) => {
    const handler = {
      async register(plugin: PluginInfo) {
        if (plugin.name === 'bad') throw new Error('not like this');
        registered.push(plugin);
      },
      deregister: async (name: string) => resolve(name),
    };
    const registry = new PluginRegistry(directory, { CSIPlugin: handler }, createLogger('test', 'silent'));
    registry.start();
    t.teardown(() => registry.stop());
  });
  const of = (type: string, name: string): Info => ({
    type,
    name,
    endpoint: '/own.sock',
    supportedVersions: ['1.0.0'],
  });
  const good = await serve('good.sock', of('CSIPlugin', 'good'));
  const bad = await serve('bad.sock', of('CSIPlugin', 'bad'));
  const other = await serve('other.sock', of('DevicePlugin', 'gpu'));
  t.teardown(() => {
    for (const { server } of [good, bad, other]) server.forceShutdown();
    rmSync(directory, { recursive: true });
  });
  t.equal(await good.told, '');
  t.same(registered, [{ name: 'good', endpoint: '/own.sock', versions: ['1.0.0'] }]);
  t.match(await bad.told, 'not like this');
  t.match(await other.told, 'no handler registered for plugin type: DevicePlugin at socket');
  rmSync(join(directory, 'good.sock'));
  t.equal(await gone, 'good');
});
