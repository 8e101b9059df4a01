import type { AcceptConnection } from '../transport/shared-port/port-router.ts';
import { slowStartMs } from '../transport/shared-port/standby-port.ts';
import { type ControlServerOptions, startControlServer } from './control-server.ts';

/**
 * The control API of a server that is starting. It listens once `open` is called, which returns the port, or earlier when the start takes long: status,
 * snapshots and logs need no quorum.
 */
export function openControlEarly(options: ControlServerOptions): {
  open(): Promise<number>;
  accept: AcceptConnection;
  stop(): Promise<void>;
} {
  let server: ReturnType<typeof startControlServer> | undefined;
  let accept: AcceptConnection = (socket) => socket.destroy();
  const open = async (): Promise<number> => {
    clearTimeout(timer);
    server ??= startControlServer(options);
    try {
      const started = await server;
      accept = started.accept;
      return started.port;
    } catch (error) {
      server = undefined;
      throw error;
    }
  };
  const timer = setTimeout(() => {
    open().catch((error: unknown) => options.logger.error({ err: error }, 'the control API cannot listen'));
  }, slowStartMs);
  return {
    open,
    accept: (socket) => accept(socket),
    async stop() {
      clearTimeout(timer);
      const listening = server;
      server = undefined;
      await (await listening)?.stop();
    },
  };
}
