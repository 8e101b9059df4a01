import { type ControlServerOptions, startControlServer } from './control-server.ts';

/** A start that takes longer is probably waiting for a quorum. */
const earlyAfterMs = 2000;

/**
 * The control API of a server that is starting. It listens once `open` is called, or earlier when the start takes long: status,
 * snapshots and logs need no quorum. During a quick start the port stays closed, so that clients go on to another server.
 */
export function openControlEarly(options: ControlServerOptions): { open(): Promise<void>; stop(): Promise<void> } {
  let server: ReturnType<typeof startControlServer> | undefined;
  const open = async (): Promise<void> => {
    clearTimeout(timer);
    server ??= startControlServer(options);
    try {
      await server;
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
