// This process's network and mount namespaces, as the machine of a user beside the cluster.
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decode, encode, RECURSION_AVAILABLE } from 'dns-packet';
import type { Namespace } from '../../harness/namespace.ts';
import { kubectls, type Teardown } from '../../harness/test-node.ts';
import { helmProgram } from '../../integration/helm/charts.ts';

const nameError = 3;
const ip = (...args: string[]): void => void execFileSync('ip', args);

/** Takes over the cable and address of `host`. Services and pods are reached through `gateway`. Call this in a private network. */
export function takePlaceOf(host: Namespace, gateway: string): void {
  ip('-n', host.name, 'link', 'set', 'eth0', 'netns', `${process.pid}`);
  ip('addr', 'add', `${host.address}/24`, 'dev', 'eth0');
  ip('link', 'set', 'eth0', 'up');
  ip('route', 'add', '10.96.0.0/12', 'via', gateway);
}

/** Becomes the resolver of this machine and of the nodes. Returns its records; no other name exists. */
export async function serveNames(t: Teardown, address: string, directory: string): Promise<Map<string, string>> {
  const records = new Map<string, string>();
  const socket = createSocket('udp4', (message, peer) => {
    const { id, questions = [] } = decode(message);
    const [{ name, type }] = questions;
    const data = records.get(name);
    const answers = data !== undefined && type === 'A' ? [{ name, type, data }] : [];
    const flags = RECURSION_AVAILABLE | (data === undefined ? nameError : 0);
    socket.send(encode({ id, type: 'response', flags, questions, answers }), peer.port, peer.address);
  });
  await once(socket.bind(53, address), 'listening');
  t.teardown(async () => void socket.close());
  writeFileSync(join(directory, 'resolv.conf'), `nameserver ${address}\n`);
  execFileSync('mount', ['--bind', join(directory, 'resolv.conf'), '/etc/resolv.conf']);
  return records;
}

/** Returns the variables of a shell in `directory` that has kubectl, helm and `balsactl`, and trusts `ca`. */
export function userEnvironment(directory: string, balsactl: readonly string[], ca: string): Record<string, string> {
  const bin = join(directory, 'bin');
  mkdirSync(bin);
  symlinkSync(kubectls[0].program, join(bin, 'kubectl'));
  symlinkSync(helmProgram, join(bin, 'helm'));
  writeFileSync(join(bin, 'balsactl'), `#!/bin/sh\nexec ${balsactl.join(' ')} "$@"\n`, { mode: 0o755 });
  writeFileSync(join(directory, 'ca.crt'), ca);
  return {
    HOME: directory,
    PATH: `${bin}:${process.env['PATH']}`,
    KUBECONFIG: join(directory, 'kubeconfig'),
    NODE_EXTRA_CA_CERTS: join(directory, 'ca.crt'),
    NODE_COMPILE_CACHE: join(directory, 'compiled'),
  };
}
