// Does what docs/guide/k3s.md says, with the commands of that page and of the plan that `migrate check` prints.
import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CommandResult, runCommand } from '../../../harness/commands.ts';
import { log } from '../../program.ts';
import type { Host, Site } from './site.ts';

export const balsaKubeconfig = '/var/lib/balsa/admin.kubeconfig';

const page = readFileSync(new URL('../../../../docs/guide/k3s.md', import.meta.url), 'utf8');

/** The page has one address for all servers, and no SQL datastore. */
const asOnPage = (command: string): string =>
  command.replace(/https:\S+/, 'https://10.0.0.1:6443').replace(' --datastore-endpoint=', '');

/** Returns the commands of the page's block that has `text`. */
function blockWith(text: string): string[] {
  const block = page.match(/^( {4}sudo .*\n)+/gm).find((each) => each.includes(text));
  assert.ok(block, `the guide has no commands with ${text}`);
  return block.trim().split(/\n +/);
}

export class Guide {
  /** The lines that `migrate` has printed. */
  readonly said: string[] = [];
  /** The commands that found a fault in the new cluster. The move goes on after those. */
  readonly failed: string[] = [];
  readonly #site: Site;
  readonly #hostsByNode: ReadonlyMap<string, Host>;
  readonly #placeholders = new Map([
    ['<archive>', '/mnt/balsa.tar.gz'],
    ['<admin.kubeconfig>', 'admin.kubeconfig'],
  ]);

  constructor(site: Site, hostsByNode: ReadonlyMap<string, Host>) {
    this.#site = site;
    this.#hostsByNode = hostsByNode;
  }

  async #run(host: Host, command: string, exitCodes = [0]): Promise<CommandResult> {
    const filled = command.replace(
      /<[\w .']+>/g,
      (name) => this.#placeholders.get(name) ?? assert.fail(`nothing says what ${name} is`),
    );
    const [program, ...args] = host.enter('sh', '-c', `cd; ${filled}`);
    const began = performance.now();
    const result = await runCommand(program, args, { timeout: 900_000 });
    const output = result.stderr + (command.endsWith('-o json') ? '' : result.stdout);
    const heading = `${host.name}$ ${command}: exit ${result.code} after ${((performance.now() - began) / 1000).toFixed(1)} s`;
    log(heading);
    appendFileSync(join(this.#site.out, 'transcript.txt'), `${heading}\n${output}\n`);
    assert.ok(exitCodes.includes(result.code), `${heading}\n${output}`);
    if (command.includes(' migrate ')) this.said.push(...output.split('\n'));
    const role = /token create --role (\w+)/.exec(command)?.[1];
    if (role) this.#placeholders.set(`<${role} token>`, result.stdout.trim());
    return result;
  }

  async install(): Promise<void> {
    const command = blockWith('install.sh').find((each) => each.includes('install.sh'));
    const { hosts, shared } = this.#site;
    for (const host of hosts) copyFileSync(join(shared, 'install.sh'), join(host.root, 'root/install.sh'));
    await Promise.all(hosts.map((host) => this.#run(host, command)));
  }

  /** Asks the last server for the plan, and runs it. An import or a copy may exit with 1, unless it is the last. */
  async move(): Promise<void> {
    const server = this.#site.hosts.findLast(({ role }) => role === 'server');
    const check = blockWith('migrate check').find((each) => each.includes('migrate check'));
    const text = (await this.#run(server, check, [0, 1])).stdout;
    const { plan, findings } = JSON.parse((await this.#run(server, `${check} -o json`, [0, 1])).stdout);
    this.said.push(...findings.flatMap(({ subjects }) => subjects));
    assert.ok(plan?.length > 0, 'migrate check has no plan');
    const hostOf = (node: string) =>
      this.#hostsByNode.get(node) ?? assert.fail(`the plan names the unknown node ${node}`);
    const steps = plan.flatMap(({ nodes, commands }) =>
      nodes.flatMap((node) => commands.map((command) => ({ host: hostOf(node), command }))),
    );
    const early = ['migrate import', 'migrate volumes'].flatMap((name) =>
      steps.filter(({ command }) => command.includes(name)).slice(0, -1),
    );
    for (const step of steps) {
      const { host, command } = step;
      assert.ok(text.includes(command), `migrate check prints ${command} only as JSON`);
      if (!page.includes(`${asOnPage(command)}\n`)) log(`the guide lacks this command of the plan: ${command}`);
      if (command.includes('<admin.kubeconfig>'))
        copyFileSync(join(steps[0].host.root, balsaKubeconfig), join(host.root, 'root/admin.kubeconfig'));
      const { code } = await this.#run(
        host,
        command,
        /migrate (import|volumes)|balsactl status/.test(command) ? [0, 1] : [0],
      );
      if (code !== 0 && !early.includes(step)) this.failed.push(`${host.name}: ${command}`);
    }
  }

  async goBack(): Promise<void> {
    for (const command of blockWith('--stop-all'))
      await Promise.all(this.#site.hosts.map((host) => this.#run(host, command.replace(/ k3s$/, ` ${host.unit}`))));
  }

  /** Undoes `goBack`. The page has no such step. */
  async goForth(): Promise<void> {
    const { hosts } = this.#site;
    for (const host of hosts) await this.#run(host, `sudo systemctl disable ${host.unit} && sudo k3s-killall.sh`);
    await Promise.all(hosts.map((host) => this.#run(host, 'sudo systemctl enable --now balsad')));
  }

  async finish(): Promise<void> {
    for (const host of this.#site.hosts) {
      await this.#run(host, `sudo ${host.unit.replace('.service', '-uninstall.sh')}`);
      await this.#run(host, /To finish.*`(sudo .*?)`/.exec(page)[1]);
    }
  }
}
