import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import type { Scope } from '../../bench/common/clean-up.ts';
import { killProcesses } from '../../harness/commands.ts';
import { Disk } from '../../harness/disk.ts';
import { write } from '../../harness/files.ts';
import { cutPower } from '../../harness/reboot.ts';
import { NodeSite } from '../../harness/sites/node-site.ts';
import { builtPrograms, type Programs } from '../../harness/test-node.ts';

export const timeoutMs = 180_000;
export const demoImage = 'balsa.local/demo:v1';
export const importedImage = 'example.test/imported:1';
export const pulledImage = 'registry.test/pulled:1';

/** With the `node` of the PATH, which depends on the stack. */
export const currentPrograms: Programs = {
  balsad: ['node', ...builtPrograms.balsad.slice(1)],
  balsactl: ['node', ...builtPrograms.balsactl.slice(1)],
};

const imageFiles = (name: string) =>
  ociArchive({
    name,
    files: { 'bin/busybox': readFileSync(staticBusybox()!), name },
    command: ['/bin/busybox', 'sleep', '86400'],
  });

/** Two nodes that share one disk, so that they lose power at the same moment, and a registry that keeps running. */
export class PowerCutSite extends NodeSite {
  readonly archive = join(this.scratch, 'imported.tar');
  /** What the next start of a node runs. The nodes share this object. */
  readonly programs = this.server.programs;
  readonly joiner = this.nodes[1]!;
  readonly disk = new Disk(this.scratch, [this.server.dataDir, this.joiner.dataDir, '/var/lib/cni']);

  constructor(scope: Scope) {
    super(scope, { nodeCount: 3, programs: { ...currentPrograms }, timeoutMs, retryIntervalMs: 1000 });
    scope.teardown(() => this.powerOff());
  }

  async setUp(): Promise<void> {
    const { namespace, directory } = this.nodes[2]!;
    write(this.archive, await tarOf(await imageFiles(importedImage)));
    for (const [path, content] of Object.entries(await imageFiles(pulledImage))) write(join(directory, path), content);
    const registry = join(import.meta.dirname, 'registry.ts');
    spawn(...namespace.enter([process.execPath, '--import=tsx', registry, directory]), { stdio: 'ignore' }).unref();
    this.disk.mount();
    const url = `"http://${namespace.address}:5000"`;
    write(join(this.server.dataDir, 'containerd/certs.d/registry.test/hosts.toml'), `server = ${url}\n[host.${url}]\n`);
    this.disk.sync();
  }

  /** The nodes pause for the copy, and then go on. */
  copyDisk(image: string, commitsJournal: boolean): void {
    const pids = [this.server, this.joiner].flatMap((node) => (node.pid === 0 ? [] : node.ownProcesses()));
    killProcesses(pids, 'SIGSTOP');
    try {
      if (commitsJournal) this.disk.commitJournal();
      this.disk.copyTo(image);
    } finally {
      killProcesses(pids, 'SIGCONT');
    }
  }

  async powerOff(): Promise<void> {
    for (const node of [this.server, this.joiner]) if (node.pid !== 0) await cutPower(node);
    this.disk.unmount();
  }

  balsactl(...args: string[]): Promise<string> {
    return this.server.balsactlOutput(...args);
  }

  /** Creates a pod unless it exists, and waits until it runs. */
  async runPod(name: string, container: object, spec: object = {}): Promise<void> {
    const containers = [{ name: 'main', ...container }];
    const nodeSelector = { 'kubernetes.io/hostname': this.server.name };
    const pod = { metadata: { name }, spec: { nodeSelector, terminationGracePeriodSeconds: 1, containers, ...spec } };
    await this.retry(`${name} is created`, () => this.server.apply({ apiVersion: 'v1', kind: 'Pod', ...pod }));
    await this.server.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=110s']);
    await this.exec(name, 'true');
  }

  /** Runs a busybox command as soon as the pod runs. The pod's status would not tell: it may be from before the cut. */
  exec(pod: string, ...command: string[]): Promise<string> {
    return eventuallySucceeds(
      `${pod} runs`,
      () => this.server.kubectl(['exec', pod, '--', '/bin/busybox', ...command]),
      timeoutMs,
      1000,
    );
  }
}
