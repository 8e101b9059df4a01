/** The variables that containerd's image pulls depend on. */
const pullVariables = [
  'HTTP_PROXY',
  'HTTPS_PROXY',
  'NO_PROXY',
  'http_proxy',
  'https_proxy',
  'no_proxy',
  'SSL_CERT_FILE',
  'SSL_CERT_DIR',
];

/** As in k3s, a variable with the prefix `CONTAINERD_` replaces the plain one, for containerd alone. */
export const pullEnvironment = (environment: NodeJS.ProcessEnv): Record<string, string> =>
  Object.fromEntries(
    pullVariables.flatMap((name) => {
      const value = environment[`CONTAINERD_${name}`] ?? environment[name];
      return value === undefined ? [] : [[name, value]];
    }),
  );
