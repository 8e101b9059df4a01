import { type ControlServerOptions, startControlServer } from './control-server.ts';

/** A start that takes longer is probably waiting for a quorum. */
const earlyAfterMs = 2000;

/**
 * The control API of a server that is starting. It listens once `open` is called, which returns the port, or earlier when the start takes long: status,
 * snapshots and logs need no quorum. During a quick start the port stays closed, so that clients go on to another server.
 */
export function openControlEarly(options: ControlServerOptions): { open(): Promise<number>; stop(): Promise<void> } {
  let server: ReturnType<typeof startControlServer> | undefined;
  const open = async (): Promise<number> => {
    clearTimeout(timer);
    server ??= startControlServer(options);
    try {
      return (await server).port;
    } catch (error) {
      server = undefined;
      throw error;
    }
  };
  const timer = setTimeout(() => {
    open().catch((error: unknown) => options.logger.error({ err: error }, 'the control API cannot listen'));
  }, earlyAfterMs);
  return {
    open,
    async stop() {
      clearTimeout(timer);
      const listening = server;
      server = undefined;
      await (await listening)?.stop();
    },
  };
}
