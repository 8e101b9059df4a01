// Balsa, installed and operated by the guide's commands.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { startServer } from '../../bench/common/processes.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { copyRelease, makeNextRelease } from '../../harness/sites/release-folder.ts';
import { localPathClass } from '../../harness/volumes.ts';
import type { Cluster } from './cluster.ts';
import { Inbox } from './inbox.ts';
import type { Host, YearSite } from './site.ts';

const backupPort = 8000;

export class Balsa implements Cluster {
  readonly site: YearSite;
  readonly hasIngressProxy = true;
  readonly keepsOneWriter = true;
  readonly addOns = [];
  readonly inbox = new Inbox();
  readonly #scope: Scope;
  /** The folder of the share with the release that the nodes run. */
  #release: 'earlier' | 'current';
  #admin!: Host;

  /** With an `earlier` archive, the cluster begins on that release. */
  constructor(scope: Scope, site: YearSite, archive: string, earlier?: string) {
    this.site = site;
    this.#scope = scope;
    this.#release = earlier === undefined ? 'current' : 'earlier';
    copyRelease(archive, join(site.share, 'current'));
    if (earlier !== undefined) copyRelease(earlier, join(site.share, 'earlier'));
  }

  get replicatesVolumes(): boolean {
    return this.site.servers.length === 3 && this.site.options.hasOwnKernels;
  }

  /** From now on, kubectl and balsactl use `server`. */
  async workOn(server: Host): Promise<void> {
    this.#admin = server;
    await this.site.connect(server, '/var/lib/balsa/admin.kubeconfig');
  }

  balsactl(words: string): Promise<string> {
    return this.site.type(this.#admin, `balsactl ${words}`);
  }

  installOn(host: Host, flags = ''): Promise<string> {
    const directory = join(this.site.share, this.#release);
    return this.site.type(host, `sh ${directory}/install.sh ${directory}/balsa.tar.gz ${flags}`);
  }

  async join(host: Host, isUnpacked = false): Promise<void> {
    const isServer = this.site.servers.includes(host);
    const [token] = /\S+@sha256:\w+/.exec(await this.balsactl(`token create${isServer ? ' --role server' : ''}`))!;
    const role = isServer ? ' --role server,agent' : '';
    const flags = `--join ${this.#admin.namespace.address} --token ${token}${role}`;
    await (isUnpacked
      ? this.site.type(host, `/opt/balsa/current/bin/balsactl install ${flags}`)
      : this.installOn(host, flags));
  }

  async install(): Promise<void> {
    const { site } = this;
    const [first, ...others] = site.hosts;
    await Promise.all([this.installOn(first!), ...others.map((host) => this.installOn(host, '--no-start'))]);
    await this.workOn(first!);
    for (const host of others) await this.join(host, true);
    if (this.replicatesVolumes) await site.apply([localPathClass('replicated', { replicas: '2' })]);

    const flags = ['--config=/dev/null', `--addr=${site.address}:${backupPort}`, temporaryDirectory(this.#scope)];
    const rclone = join(fetched.rclone(), 'bin/rclone');
    const repository = await startServer(rclone, ['serve', 'restic', ...flags], site.options.logs);
    this.#scope.teardown(() => repository.stop());
    const backup = `repository: rest:http://${site.address}:${backupPort}/home\npassword: a long random text\n`;
    writeFileSync(join(site.share, 'backup.yaml'), backup);
    await this.balsactl(`config set backup-config=${site.share}/backup.yaml`);
    await this.balsactl(`config set notify-url=${await this.inbox.listen(this.#scope, site)}`);
  }

  async provide() {
    return { storageClassName: this.replicatesVolumes ? 'replicated' : undefined, objects: [] };
  }

  async upgrade(): Promise<void> {
    const directory = join(this.site.share, 'current');
    makeNextRelease(directory);
    await this.balsactl(`upgrade ${directory}/balsa.tar.gz`);
    this.#release = 'current';
  }

  /** Follows "Recover from a loss" after `dead` has been lost for good, and `successor` has been booted in its place. */
  async replace(dead: Host, successor: Host): Promise<void> {
    const { site } = this;
    const survivor = site.servers.find((server) => server !== successor);
    if (survivor === undefined) {
      await this.installOn(successor);
      await site.type(successor, `balsactl snapshot restore --backup-config ${site.share}/backup.yaml --replace`);
      await this.workOn(successor);
      for (const agent of site.agents) await site.type(agent, `balsactl install --join ${successor.namespace.address}`);
      return;
    }

    await this.workOn(survivor);
    // No server can join while another is down, so the volumes of a dead server go to a survivor.
    const isServer = site.servers.includes(successor);
    if (!isServer) await this.join(successor);
    await eventually(
      `${dead.name} is NotReady`,
      async () => /NotReady/.test(await site.kubectl(`get node ${dead.name}`)),
      180_000,
    );
    if (!this.replicatesVolumes && (await site.kubectl('get pv -o json')).includes(`"${dead.name}"`))
      await this.balsactl(
        `volume restore --from-node ${dead.name} --to ${(isServer ? survivor : successor).name} --yes`,
      );
    await this.balsactl(`node remove ${dead.name}`);
    if (isServer) await this.join(successor);
  }

  /** Returns the names of the trash's entries from a namespace. */
  async trashOf(namespace: string): Promise<string[]> {
    const entries: { id: string }[] = JSON.parse(await this.balsactl(`volume trash -n ${namespace} -o json`));
    return entries.map(({ id }) => id);
  }

  drain(host: Host): Promise<string> {
    return this.balsactl(`node drain ${host.name} --delete-emptydir-data`);
  }

  uncordon(host: Host): Promise<string> {
    return this.balsactl(`node uncordon ${host.name}`);
  }

  checkHealth(): Promise<string> {
    return this.#admin.sh('balsactl status', 120_000);
  }
}
