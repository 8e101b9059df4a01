const lingerMs = 1000;

/**
 * Exits the process of a finished command, once its output is flushed. grpc-js cannot abort a connection attempt to a
 * host that does not answer, and such an attempt would keep the process alive for minutes.
 */
export function exitSoon(): void {
  setTimeout(() => process.stdout.write('', () => process.stderr.write('', () => process.exit())), lingerMs).unref();
}
