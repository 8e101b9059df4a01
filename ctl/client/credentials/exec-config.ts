import type { KubeconfigFields } from '../kubeconfig-fields.ts';

const v1 = 'client.authentication.k8s.io/v1';
const v1beta1 = 'client.authentication.k8s.io/v1beta1';
const interactiveModes = ['Never', 'IfAvailable', 'Always'] as const;

/** The `exec` section of a kubeconfig's user. */
export interface ExecConfig {
  readonly apiVersion: string;
  readonly command: string;
  /** These often hold a client secret, so no message quotes them. */
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly interactiveMode: (typeof interactiveModes)[number];
  readonly installHint: string | undefined;
  /** What `provideClusterInfo` passes to the plugin. */
  readonly cluster: object | undefined;
}

function clusterInfo(cluster: KubeconfigFields, ca: string): object {
  const forPlugin = cluster
    .maps('extensions')
    .find((each) => each.text('name') === 'client.authentication.k8s.io/exec');
  return {
    server: cluster.text('server'),
    'tls-server-name': cluster.text('tls-server-name'),
    'certificate-authority-data': Buffer.from(ca).toString('base64'),
    'proxy-url': cluster.text('proxy-url'),
    'disable-compression': cluster.flag('disable-compression') || undefined,
    config: forPlugin?.value('extension') ?? null,
  };
}

export function readExecConfig(exec: KubeconfigFields, cluster: KubeconfigFields, ca: string): ExecConfig {
  const apiVersion = exec.text('apiVersion');
  if (apiVersion !== v1 && apiVersion !== v1beta1) throw exec.invalid('apiVersion', `must be ${v1} or ${v1beta1}`);

  // A command without a slash is looked up in PATH.
  const command = exec.text('command')?.includes('/') ? exec.path('command') : exec.text('command');
  if (command === undefined) throw exec.invalid('command', 'must name the exec plugin');

  const givenMode = exec.text('interactiveMode') ?? (apiVersion === v1beta1 ? 'IfAvailable' : undefined);
  const interactiveMode = interactiveModes.find((mode) => mode === givenMode);
  if (interactiveMode === undefined) throw exec.invalid('interactiveMode', 'must be Never, IfAvailable or Always');

  const env: Record<string, string> = {};
  for (const variable of exec.maps('env')) {
    const name = variable.text('name');
    if (name === undefined) throw variable.invalid('name', 'must be set for each variable of env');
    env[name] = variable.text('value') ?? '';
  }

  return {
    apiVersion,
    command,
    args: exec.texts('args'),
    env,
    interactiveMode,
    installHint: exec.text('installHint'),
    cluster: exec.flag('provideClusterInfo') ? clusterInfo(cluster, ca) : undefined,
  };
}
