import { delimiter, dirname } from 'node:path';
import { shippedStack } from '../../../../scripts/test/shipped-stack.ts';
import { nodeProgram } from '../../../bench/common/kubernetes-node.ts';
import { isOnOwnHost } from '../../../harness/own-host.ts';
import { debianEtcdDirectory } from '../../../harness/test-etcd.ts';
import { programPath } from '../../differential/programs.ts';

/** Installs the programs while there is a network, and puts the shipped stack, etcd, kubectl and helm on the PATH. */
export async function preparePrograms(): Promise<void> {
  if (isOnOwnHost()) return;
  nodeProgram('kubelet');
  Object.assign(process.env, await shippedStack());
  process.env['PATH'] = [dirname(programPath('helm')), debianEtcdDirectory(), process.env['PATH']].join(delimiter);
}
