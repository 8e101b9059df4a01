import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Server } from '@grpc/grpc-js';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { awaitRegistration, listenGrpc } from '../testing/grpc-server.ts';
import { type PluginInfo, PluginRegistry } from './plugin-registry.ts';

t.test('plug-ins are found by their sockets, told how it went, and gone with them', async (t) => {
  const directory = temporaryDirectory(t);
  const registered: PluginInfo[] = [];
  const { promise: gone, resolve } = Promise.withResolvers<string>();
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

  /** Starts a plug-in, and returns what it is told. */
  async function serve(type: string, name: string): Promise<string> {
    const server = new Server();
    t.teardown(() => server.forceShutdown());
    const told = awaitRegistration(server, { type, name, endpoint: '/own.sock', supportedVersions: ['1.0.0'] });
    await listenGrpc(server, `unix://${directory}/${name}.sock`);
    return told;
  }
  const [good, bad, other] = [serve('CSIPlugin', 'good'), serve('CSIPlugin', 'bad'), serve('DevicePlugin', 'gpu')];
  t.equal(await good, '');
  t.same(registered, [{ name: 'good', endpoint: '/own.sock', versions: ['1.0.0'] }]);
  t.match(await bad, 'not like this');
  t.match(await other, 'no handler registered for plugin type: DevicePlugin at socket');
  rmSync(join(directory, 'good.sock'));
  t.equal(await gone, 'good');
});
