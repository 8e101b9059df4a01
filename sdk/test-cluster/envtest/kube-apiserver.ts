// envtest's `kube-apiserver`: Balsa's API server alone, on a store in memory.
import { startApiServer } from '../../../daemon/api/api-server.ts';
import { versionInfo } from '../../../daemon/api/discovery/version.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { catchUncaught } from '../../../daemon/lib/uncaught-errors.ts';
import { apiOptionsOf } from '../../../daemon/node/api-options.ts';
import { bypassProxyFor } from '../../../daemon/transport/http/proxy-environment.ts';
import { simulatedNetwork } from '../process/network.ts';
import { checkRemainingFlags, configOf } from './apiserver-flags.ts';
import { credentialsOf } from './credentials.ts';
import { Flags } from './flags.ts';
import { claimStoreFile, loadStore, saveStore } from './store.ts';
import { endWithTest, tellUser } from './test-process.ts';

const tell = (message: string): void => tellUser('kube-apiserver', message);

async function serve(flags: Flags): Promise<void> {
  endWithTest(flags.value('cert-dir'));
  const config = configOf(flags);
  const options = { ...apiOptionsOf(config), ...credentialsOf(flags) };
  const [etcdUrl = ''] = flags.required('etcd-servers').split(',');
  const ignored = checkRemainingFlags(flags);
  if (ignored.length > 0) tell(`no effect: ${ignored.join(' ')}`);
  const file = await claimStoreFile(etcdUrl);
  if (file === undefined) tell(`objects are kept in memory, not in the etcd at ${etcdUrl}`);
  const store = loadStore(file);

  const logger = createLogger(undefined, 'info');
  catchUncaught(logger);
  const dial = simulatedNetwork(config.serviceCidr.split(',', 1), new Set());
  bypassProxyFor(() => ['.svc', config.serviceCidr]);
  const stopped = new Promise((resolve) => process.on('SIGTERM', resolve).on('SIGINT', resolve));
  const api = await startApiServer({ ...options, store, dial, logger });
  await stopped;
  await api.stop();
  if (file !== undefined) await saveStore(store, file);
}

export async function runKubeApiserver(args: readonly string[]): Promise<void> {
  try {
    if (args[0] === '--version') process.stdout.write(`Kubernetes ${versionInfo.gitVersion}\n`);
    else await serve(new Flags(args));
    process.exit();
  } catch (error) {
    tell(errorMessage(error));
    process.exit(1);
  }
}
