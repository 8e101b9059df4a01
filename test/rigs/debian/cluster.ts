import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { outputOf, runCommand } from '../../harness/commands.ts';
import type { Image } from '../../harness/machines/qemu-image.ts';
import { QemuMachine } from '../../harness/machines/qemu-machine.ts';
import { kubectls } from '../../harness/test-node.ts';
import { progress } from './progress.ts';
import { vagrant } from './vagrant.ts';

/** The machines of the Vagrantfile, provisioned by it, and kubectl on this host. */
export class Cluster {
  readonly machines: QemuMachine[] = [];
  readonly #image: Image;
  readonly #directory: string;

  constructor(image: Image, directory: string) {
    this.#image = image;
    this.#directory = directory;
  }

  get first(): QemuMachine {
    const [first] = this.machines;
    if (first === undefined) throw new Error('no machine has been started');
    return first;
  }

  /** Starts `count` machines on one network; resolves when the first has booted. For the others Vagrant waits. */
  async boot(count: number): Promise<void> {
    progress(`booting ${count === 1 ? 'a machine' : `${count} machines`}`);
    const link = `230.0.0.1:${20_000 + (process.pid % 40_000)}`;
    for (let i = 1; i <= count; i++)
      this.machines.push(await QemuMachine.start(`node-${i}`, this.#image, this.#directory, link));
    await this.first.booted();
  }

  vagrant(...args: string[]): Promise<string> {
    return vagrant(args, this.machines, this.#image, this.#directory);
  }

  /** Runs kubectl as the administrator, on this host. A failure throws what it said. */
  async kubectl(args: string, input = ''): Promise<string> {
    const [{ program } = { program: 'kubectl' }] = kubectls;
    const kubeconfig = join(this.#directory, 'kubeconfig');
    if (!existsSync(kubeconfig)) {
      const text = await this.first.sh('cat /var/lib/balsa/admin.kubeconfig');
      writeFileSync(kubeconfig, text.replace(/server: .*/, `server: https://127.0.0.1:${this.first.apiPort}`));
    }
    const words = [`--kubeconfig=${kubeconfig}`, '--request-timeout=120s', ...args.split(' ')];
    return outputOf(`kubectl ${args}`, await runCommand(program, words, { input, timeout: 900_000 })).trim();
  }

  /** Creates a pod of the demo image on the first machine. */
  createPod(name: string, container: object = {}, more: object = {}): Promise<string> {
    const containers = [{ name, image: 'balsa.local/demo', ...container }];
    const spec = { nodeName: this.first.name, terminationGracePeriodSeconds: 1, containers, ...more };
    return this.kubectl('create -f -', JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }));
  }

  /** A property of balsad's systemd unit on the first machine. */
  unitProperty(name: string): Promise<string> {
    return this.first.sh(`systemctl show balsad --property=${name} --value`);
  }

  /** Asks until the answer matches, and yields it; what fails meanwhile counts as another answer. */
  async until(what: () => Promise<string>, answer: RegExp, timeoutMs = 900_000): Promise<string> {
    const ask = () => what().catch((error: Error) => error.message);
    const last = await pollUntil(ask, { intervalMs: 2000, timeoutMs, isDone: (text) => answer.test(text) });
    if (!answer.test(last)) throw new Error(`still not ${answer}: ${last}`);
    return last;
  }

  /** Prints what balsad said last on every machine. */
  async explain(): Promise<void> {
    for (const machine of this.machines) {
      const { output } = await machine.try('journalctl -u balsad --no-pager -o cat -n 60 | cut -c1-600', 120_000);
      process.stderr.write(`--- balsad on ${machine.name}\n${output}\n`);
    }
  }

  /** Pulls every plug. */
  destroy(): void {
    for (const machine of this.machines) machine.destroy();
  }
}
