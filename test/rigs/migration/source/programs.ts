import { delimiter, dirname } from 'node:path';
import { shippedStack } from '../../../../scripts/test/shipped-stack.ts';
import { fetched } from '../../../harness/fetched-programs.ts';
import { isOnOwnHost } from '../../../harness/own-host.ts';
import { debianEtcdDirectory } from '../../../harness/test-etcd.ts';
import { programOfAnyRelease } from '../../differential/programs.ts';

/** Installs the programs while there is a network, and puts the shipped stack, etcd, kubectl and helm on the PATH. */
export async function preparePrograms(): Promise<void> {
  if (isOnOwnHost()) return;
  Object.assign(process.env, await shippedStack());
  const directories = [dirname(programOfAnyRelease('kubectl')), fetched.helm(), debianEtcdDirectory()];
  process.env['PATH'] = [...directories, process.env['PATH']].join(delimiter);
}
