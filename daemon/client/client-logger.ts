/** The logger in the types that `balsa/sdk` publishes, which must name no package. The daemon's `Logger` is one. */
export interface ClientLogger {
  debug(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}
