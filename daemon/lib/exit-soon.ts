const lingerMs = 1000;

/**
 * Ends a command that is done, once its output is written. grpc-js cannot abort a connection that a silent host has left half made,
 * and that would keep the process for minutes.
 */
export function exitSoon(): void {
  setTimeout(() => process.stdout.write('', () => process.stderr.write('', () => process.exit())), lingerMs).unref();
}
