// The machines of one cluster on their switch. This process is on the switch too: it is the laptop, the NAS and the registry.

import { appendFileSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { Scope } from '../../bench/common/clean-up.ts';
import { mountHelper, nfsClientProgram } from '../../harness/applications/nas.ts';
import { registryName, registryPort } from '../../harness/applications/registry.ts';
import { runCommand, sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { prepareSystemdHost, SystemdHost } from '../../harness/machines/systemd-host.ts';
import { SystemdMachine, systemdImage } from '../../harness/machines/systemd-machine.ts';
import { umlKernel } from '../../harness/machines/uml-kernel.ts';
import { MachineSite } from '../../harness/sites/machine-site.ts';
import { programOfAnyRelease } from '../differential/programs.ts';

export const layouts = {
  'one-machine': { servers: 1, agents: 0 },
  'server-and-agents': { servers: 1, agents: 2 },
  'three-servers': { servers: 3, agents: 0 },
};
export type Layout = keyof typeof layouts;
export type Host = SystemdHost | SystemdMachine;

const diskGibibytes = 16;
const packages = ['ca-certificates', 'iproute2', 'iptables', 'procps'];
const umlImage = () => systemdImage(['drbd-utils', 'xfsprogs', 'socat', 'python3', 'nfs-common', 'netbase']);

/** Call it while the host's network is in reach. */
export function fetchHosts(hasOwnKernels: boolean): void {
  prepareSystemdHost('bookworm', packages);
  programOfAnyRelease('kubectl');
  fetched.helm();
  if (!hasOwnKernels) return;
  umlKernel();
  umlImage();
}

export interface SiteOptions {
  /** Of the system that the site runs. */
  readonly name: 'Balsa' | 'Kubernetes';
  readonly prefix: string;
  readonly layout: Layout;
  readonly hasOwnKernels: boolean;
  /** The exported directory. */
  readonly nas: string;
  readonly logs: string;
}

export class YearSite extends MachineSite {
  readonly options: SiteOptions;
  /** Of this process. */
  readonly address: string;
  /** The servers come first. A replacement takes the place of the host that it replaces. */
  readonly hosts: Host[] = [];
  readonly #kubeconfig: string;
  #hostCount = 0;
  #calendarDays = 0;

  constructor(scope: Scope, options: SiteOptions) {
    const { name, prefix, logs } = options;
    super(scope, prefix);
    this.options = options;
    this.address = `${prefix}.200`;
    this.#kubeconfig = join(logs, 'kubeconfig');
    mkdirSync(logs, { recursive: true });
    copyFileSync(nfsClientProgram(), join(this.share, 'nfs-client'));
    writeFileSync(join(this.share, 'mount.nfs'), mountHelper('/usr/sbin/nfs-client', options.nas), { mode: 0o755 });

    sh(`ip link add ${name} up type veth peer name laptop netns ${this.wires.name}
      ip -n ${this.wires.name} link set laptop master br0 up
      ip address add ${this.address}/24 dev ${name}`);
    scope.teardown(async () => {
      for (const host of this.hosts) await this.discard(host);
    });
  }

  get servers(): Host[] {
    return this.hosts.slice(0, layouts[this.options.layout].servers);
  }

  get agents(): Host[] {
    return this.hosts.slice(this.servers.length);
  }

  /** Boots a new Debian with a new name and address, and puts it at `index` of the hosts. */
  async addHost(index = this.hosts.length): Promise<Host> {
    const { wires, share, options } = this;
    const name = `node-${++this.#hostCount}`;
    const host = options.hasOwnKernels
      ? new SystemdMachine(name, { wires, share, logs: options.logs, memoryMebibytes: 3000, diskGibibytes }, umlImage())
      : new SystemdHost('bookworm', name, wires, share, { packages, directories: [share], diskGibibytes });
    this.hosts[index] = host;
    await host.powerOn();

    const registry = `/etc/containerd/certs.d/${registryName}`;
    await host.sh(`mkdir -p ${registry} /var/log/journal
      echo 'server = "http://${this.address}:${registryPort}"' > ${registry}/hosts.toml
      test -e /sbin/mount.nfs || cp ${share}/mount.nfs ${share}/nfs-client /usr/sbin`);
    if (this.#calendarDays > 0) await this.#advanceClock(host, this.#calendarDays);
    return host;
  }

  async advanceCalendar(days: number): Promise<void> {
    this.#calendarDays += days;
    await Promise.all(this.hosts.map((host) => this.#advanceClock(host, days)));
  }

  /** User-mode Linux boots with this machine's time, so a service stands for the hardware clock. */
  #advanceClock(host: Host, days: number): Promise<string> {
    if (!this.options.hasOwnKernels) throw new Error(`${host.name} has this machine's clock`);
    return host.sh(`date --set='+${days} days'
      cd /etc/systemd/system
      printf '%s\\n' [Unit] DefaultDependencies=no Before=sysinit.target [Service] Type=oneshot \\
        'ExecStart=date --set=+${this.#calendarDays}days' > calendar.service
      ln -sf ../calendar.service sysinit.target.wants; sync`);
  }

  async discard(host: Host): Promise<void> {
    await this.saveJournal(host);
    await host.cutPower();
    await host.destroy();
  }

  /** A machine with its own kernel writes its journal there all the time. */
  async saveJournal(host: Host): Promise<void> {
    if (this.options.hasOwnKernels) return;
    const { code, output } = await host.try('journalctl --no-hostname -o short-iso-precise -n 100000', 60_000);
    if (code === 0) writeFileSync(join(this.options.logs, `${host.name}.log`), output);
  }

  note(text: string): void {
    appendFileSync(join(this.options.logs, 'commands.log'), `${new Date().toISOString()} ${text}\n`);
  }

  /** Runs a script as the user types it, and logs it. */
  async type(host: Host, script: string): Promise<string> {
    this.note(`${host.name}$ ${script}`);
    const output = await host.sh(`set -e; cd\n${script}`, 900_000);
    this.note(output);
    return output;
  }

  /** Points the laptop's kubectl at `server`. The laptop's clock does not advance with the calendar, so it checks no certificate. */
  async connect(server: Host, kubeconfig: string): Promise<void> {
    const text = (await server.sh(`cat ${kubeconfig}`))
      .replace(/server: \S+/, `server: https://${server.namespace.address}:6443`)
      .replace(/certificate-authority-data: \S+/, 'insecure-skip-tls-verify: true');
    writeFileSync(this.#kubeconfig, text, { mode: 0o600 });
  }

  /** No word of `command` may contain a space. */
  async kubectl(command: string, input?: string): Promise<string> {
    if (!command.startsWith('get ')) this.note(`kubectl ${command}`);
    const args = [`--kubeconfig=${this.#kubeconfig}`, `--cache-dir=${this.share}/kube`, ...command.split(' ')];
    const timeout = command.startsWith('get ') ? 20_000 : 900_000;
    const env = { GOGC: '800' };
    const { code, stdout, stderr } = await runCommand(programOfAnyRelease('kubectl'), args, { input, timeout, env });
    if (code !== 0) throw new Error(`kubectl ${command}: ${stdout}${stderr}`.trimEnd());
    return stdout;
  }

  /** No word of `command` may contain a space. */
  async helm(command: string): Promise<string> {
    this.note(`helm ${command}`);
    const args = [`--kubeconfig=${this.#kubeconfig}`, ...command.split(' ')];
    const options = { timeout: 900_000, env: { HOME: join(this.share, 'helm') } };
    const { code, stdout, stderr } = await runCommand(join(fetched.helm(), 'helm'), args, options);
    if (code !== 0) throw new Error(`helm ${command}: ${stdout}${stderr}`.trimEnd());
    return stdout;
  }

  /** Installs the objects as a Helm release, in the namespace of its name. */
  installChart(name: string, objects: readonly object[]): Promise<string> {
    const chart = join(this.share, 'charts', name);
    mkdirSync(join(chart, 'templates'), { recursive: true });
    writeFileSync(join(chart, 'Chart.yaml'), stringify({ apiVersion: 'v2', name, version: '1.0.0' }));
    writeFileSync(join(chart, 'templates/all.yaml'), objects.map((object) => stringify(object)).join('---\n'));
    return this.helm(`install ${name} ${chart} --namespace=${name}`);
  }

  apply(objects: readonly object[]): Promise<string> {
    return this.kubectl('apply -f -', objects.map((object) => JSON.stringify(object)).join('\n'));
  }
}
