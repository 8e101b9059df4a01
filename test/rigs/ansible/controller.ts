// The machine of an administrator who follows docs/guide/ansible.md. Ansible gets the guide's inventory, an empty
// configuration and none of this process's variables. Add no setting here: one that users lack can hide a fault, as
// pipelining hides that commands inherit a terminal.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import { runCommand } from '../../harness/commands.ts';
import type { Namespace } from '../../harness/namespace.ts';

export interface ControllerOptions {
  /** The result of `fetchAnsible`. */
  readonly ansible: string;
  readonly namespace: Namespace;
  /** An empty directory, which becomes the administrator's home. */
  readonly directory: string;
  readonly user: string;
  readonly privateKey: string;
  /** For one run of a playbook. */
  readonly timeoutMs: number;
}

export interface Inventory {
  readonly servers: readonly string[];
  readonly agents: readonly string[];
  readonly vars: object;
  /** The text of files in `host_vars/`, by the host's address. */
  readonly hostVars?: Readonly<Record<string, string>>;
}

export interface PlaybookResult {
  readonly code: number;
  readonly output: string;
  /** How many tasks have changed each host. */
  readonly changes: number[];
}

function inventoryOfGuide({ servers, agents, vars }: Inventory, user: string): string {
  const guide = readFileSync(join(projectRoot, 'docs/guide/ansible.md'), 'utf8');
  const inventory = parse(/```yaml\n(.*?)```/s.exec(guide)![1]!);
  const hostsOf = (addresses: readonly string[]) => Object.fromEntries(addresses.map((address) => [address, null]));

  const cluster = inventory.k3s_cluster;
  cluster.children.server.hosts = hostsOf(servers);
  cluster.children.agent.hosts = hostsOf(agents);
  Object.assign(cluster.vars, { ansible_user: user }, vars);
  return stringify(inventory, { version: '1.1' });
}

export class Controller {
  readonly #options: ControllerOptions;

  constructor(options: ControllerOptions) {
    this.#options = options;
    const { directory, privateKey } = options;
    for (const name of ['bin', 'host_vars']) mkdirSync(join(directory, name));
    writeFileSync(join(directory, 'ansible.cfg'), '');

    // The administrator's ssh has a key, and accepts the hosts' keys. It ignores $HOME, so wrappers name its file.
    const sshConfig = join(directory, 'ssh_config');
    const settings = [
      `IdentityFile ${privateKey}`,
      'IdentitiesOnly yes',
      `UserKnownHostsFile ${directory}/known_hosts`,
      'StrictHostKeyChecking accept-new',
    ];
    writeFileSync(sshConfig, `${settings.join('\n')}\n`);
    for (const program of ['ssh', 'sftp', 'scp']) {
      const wrapper = `#!/bin/sh\nexec /usr/bin/${program} -F ${sshConfig} "$@"\n`;
      writeFileSync(join(directory, 'bin', program), wrapper, { mode: 0o755 });
    }
  }

  async run(playbook: string, inventory: Inventory, flags: readonly string[] = []): Promise<PlaybookResult> {
    const { directory, user } = this.#options;
    writeFileSync(join(directory, 'inventory.yml'), inventoryOfGuide(inventory, user));
    for (const address of [...inventory.servers, ...inventory.agents])
      writeFileSync(join(directory, 'host_vars', `${address}.yml`), inventory.hostVars?.[address] ?? '');

    const file = join(projectRoot, 'deploy/ansible', playbook);
    const { code, stdout, stderr } = await this.exec('ansible-playbook', ['-i', 'inventory.yml', ...flags, file]);
    const changes = [...stdout.matchAll(/ changed=(\d+) +unreachable=/g)].map(([, count]) => Number(count));
    return { code, output: stderr + stdout, changes };
  }

  /** Runs one of Ansible's programs in the administrator's home. */
  exec(program: string, args: readonly string[]): ReturnType<typeof runCommand> {
    const { ansible, namespace, directory, timeoutMs } = this.#options;
    const env = {
      PATH: `${directory}/bin:/usr/bin:/bin`,
      HOME: directory,
      LC_ALL: 'C.UTF-8',
      ANSIBLE_CONFIG: join(directory, 'ansible.cfg'),
    };
    const command = namespace.enter([join(ansible, program), ...args]);
    return runCommand(...command, { env, cwd: directory, timeout: timeoutMs, killSignal: 'SIGKILL' });
  }
}
