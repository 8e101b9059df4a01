/** Flags for a child Node, so that it trusts the same CAs as this one. The archive's launchers choose the host's CAs. */
export const caStoreFlags = (): string[] => process.execArgv.filter((flag) => flag === '--use-openssl-ca');
