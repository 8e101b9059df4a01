import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { installOnHost } from '../../../scripts/lib/debian.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { sh, stopProcess } from '../../harness/commands.ts';
import type { ScriptResult } from '../../harness/machines/machine.ts';
import type { Image } from '../../harness/machines/uml-image.ts';
import { UmlMachine } from '../../harness/machines/uml-machine.ts';
import { MachineSite } from '../../harness/sites/machine-site.ts';
import { copyRelease, makeNextRelease } from '../../harness/sites/release-folder.ts';
import { buildArchive } from '../../stacks/build-archive.ts';
import { log } from '../program.ts';

/** A name that only the site's router knows. */
export const lanName = 'nas.home.test';

/** A machine that gets its address by DHCP, and sees the site's files in /mnt. */
export class Host extends UmlMachine {
  readonly address = this.namespace.address;
  readonly #site: HomeSite;

  constructor(name: string, site: HomeSite, image: Image) {
    super(name, site.wires, image);
    this.#site = site;
    this.hostCpu = (process.pid + Number(this.address.split('.')[3])) % availableParallelism();
  }

  override powerOn(...kernelOptions: string[]): Promise<void> {
    return super.powerOn('ncpus=1', 'mem=2G', 'console=tty0', ...kernelOptions);
  }

  override async booted(previousBootId?: string): Promise<void> {
    await super.booted(previousBootId);
    await this.sh(`mount -t hostfs -o ro,hostfs=${this.#site.share} none /mnt
      grep -q ${this.name} /etc/hostname || sed -i s/bookworm/${this.name}/ /etc/hostname /etc/hosts; hostname ${this.name}`);
  }

  /** Also writes the script and its output to the host's log. */
  override async try(script: string, timeoutMs?: number): Promise<ScriptResult> {
    const result = await super.try(`set -e\n${script}`, timeoutMs);
    const entry = `${new Date().toISOString()} $ ${script}\n${result.output}\n[exit ${result.code}]\n`;
    appendFileSync(join(this.#site.logs, `${this.name}.log`), entry);
    return result;
  }

  async reboot(): Promise<void> {
    const bootId = await this.sh('cat /proc/sys/kernel/random/boot_id');
    await this.try('systemctl reboot');
    await this.booted(bootId);
  }

  /** Runs the commands that Balsa has printed after "run:", and returns how many lines had some. */
  async followAdvice(output: string): Promise<number> {
    const commands = new Set([...output.matchAll(/-> .*\brun: (.*)$/gm)].map(([, command]) => command!));
    for (const command of commands) {
      log(`${this.name}: as advised, ${command}`);
      await this.sh(command);
    }
    return commands.size;
  }
}

/** A home network: a router with DHCP and DNS, a client, and the files of a release and of its successor. */
export class HomeSite extends MachineSite {
  readonly client = this.plug('client');
  readonly logs: string;
  readonly hosts: Host[] = [];

  constructor(scope: Scope, logs: string) {
    super(scope, '10.79.5');
    this.logs = logs;
    mkdirSync(logs, { recursive: true });
  }

  /** Adds install.sh, balsa-amd64.tar.gz and next-amd64.tar.gz. */
  async addRelease(archive: string | undefined): Promise<void> {
    const built = archive ?? (await buildArchive('amd64', temporaryDirectory(this.scope)));
    for (const name of ['balsa', 'next']) copyRelease(built, this.share, `${name}-amd64.tar.gz`);
    makeNextRelease(this.share, 'next-amd64.tar.gz');
  }

  /** The hosts are off. */
  addHosts(names: readonly string[], image: Image): Host[] {
    for (const name of names) {
      const host = new Host(name, this, image);
      this.scope.teardown(() => host.destroy());
      this.hosts.push(host);
      writeFileSync(join(this.logs, `${name}.log`), '');
    }
    this.#startRouter();
    return this.hosts;
  }

  #startRouter(): void {
    installOnHost(['dnsmasq-base', 'ethtool']);
    const { name, prefix } = this.wires;
    // A raw frame reaches a machine as it is, so its checksum must be complete.
    sh(`nsenter --net=/run/netns/${name} ethtool -K br0 tx off`);
    const settings = [
      ...['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--leasefile-ro', '--no-ping'],
      ...[`--dhcp-range=${prefix}.0,static,2m`, `--host-record=${lanName},${prefix}.1`, '--local=/#/'],
      ...this.hosts.map((host) => `--dhcp-host=${host.mac(1)},${host.address}`),
    ];
    const router = spawn('nsenter', [`--net=/run/netns/${name}`, 'dnsmasq', ...settings], { stdio: 'ignore' });
    this.scope.teardown(() => stopProcess(router, 'SIGTERM'));
  }

  /** Waits until a request of the client outside the cluster is answered with `pattern`. */
  async expectAnswer(pattern: RegExp, ...curlArguments: string[]): Promise<void> {
    const ask = async () => {
      assert.match(await this.client.exec(['curl', '-sSf', '-m', '10', '--noproxy', '*', ...curlArguments]), pattern);
      return true;
    };
    await eventually(`curl ${curlArguments.join(' ')}`, ask, 240_000, 2000);
  }

  /** Runs the steps until one fails, and then saves the hosts' journals. With `hold`, it waits for a signal, and goes on. */
  async judge(title: string, steps: Record<string, () => unknown>, hold: boolean): Promise<boolean> {
    let hasPassed = true;
    for (const [name, step] of Object.entries(steps)) {
      try {
        await step();
        log(`passed: ${title}: ${name}`);
      } catch (error) {
        log(`FAILED: ${title}: ${name}: ${(error as Error).stack}`);
        hasPassed = false;
        for (const host of this.hosts) await host.try('journalctl --no-pager --no-hostname --lines 3000', 60_000);
        if (!hold) break;
        await this.#hold();
      }
    }
    return hasPassed;
  }

  async #hold(): Promise<void> {
    for (const host of this.hosts) log(`${host.name}: ${host.enter().flat().join(' ')}`);
    log(`kill -USR2 ${process.pid} goes on`);
    const awake = setInterval(() => {}, 60_000);
    await once(process, 'SIGUSR2').finally(() => clearInterval(awake));
  }
}
