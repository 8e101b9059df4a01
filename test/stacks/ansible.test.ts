// The playbooks with the oldest and the newest ansible-core, over ssh and sudo, on hosts where Balsa is a stand-in.
// The rig `ansible` runs them against real nodes.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { sh } from '../harness/commands.ts';
import { inPrivateNetwork } from '../harness/private-network.ts';
import { MachineSite } from '../harness/sites/machine-site.ts';
import { Controller, type Inventory, type PlaybookResult } from '../rigs/ansible/controller.ts';
import { type AnsibleRelease, fetchAnsible, releases } from '../rigs/ansible/releases.ts';
import { fetchHostPrograms, installer, StandInHost, tokenId, tokenSecret } from '../rigs/ansible/stand-in-hosts.ts';

// The modules of the oldest release do not run on Python 3.12 or later.
const hasOldPython = /^Python 3\.(\d|1[01])\./.test(sh('/usr/bin/python3 --version'));
const testedReleases = [hasOldPython ? releases.oldest : releases.oldestForDebian13, releases.newest];

const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
const optionSecret = 'secret-topic';

interface Run extends PlaybookResult {
  /** The calls of the stand-ins, without the paths of temporary directories. */
  readonly calls: string[];
}

/** Starts the servers s1 and s2 and the agent a1, and an administrator's machine with two releases of Balsa. */
async function startLab(t: Test, release: AnsibleRelease) {
  const site = new MachineSite(t, '10.79.6');
  const scratch = site.share;

  const [shared, home, files] = [join(scratch, 'shared'), join(scratch, 'home'), join(scratch, "Balsa's files")];
  for (const directory of [shared, home, files]) mkdirSync(directory);
  const archiveOf = (version: string): string => join(files, `balsa-${version}-linux-${architecture}.tar.gz`);
  for (const [version, sum] of Object.entries({ old: '0010', new: '0020' })) {
    writeFileSync(archiveOf(version), version);
    writeFileSync(`${archiveOf(version)}.sha256`, `${sum}  archive\n`);
  }
  writeFileSync(join(files, 'install.sh'), installer);
  sh("ssh-keygen -q -t ed25519 -N '' -f key", scratch);

  const publicKey = readFileSync(join(scratch, 'key.pub'), 'utf8');
  const hosts: StandInHost[] = [];
  for (const name of ['s1', 's2', 'a1']) {
    const host = new StandInHost({ name, namespace: site.plug(name), root: join(scratch, name), shared, publicKey });
    hosts.push(host);
    t.teardown(() => host.stop());
    await host.start();
  }
  const [s1, s2, a1] = hosts as [StandInHost, StandInHost, StandInHost];
  const controller = new Controller({
    ansible: fetchAnsible(release),
    namespace: site.plug('admin'),
    directory: home,
    user: 'debian',
    privateKey: join(scratch, 'key'),
    timeoutMs: 600_000,
  });

  async function run(
    playbook: string,
    given: Partial<Inventory> & { flags?: string[]; failing?: string },
  ): Promise<Run> {
    writeFileSync(join(shared, 'calls'), '');
    writeFileSync(join(shared, 'failing'), given.failing ?? '');
    const vars = { balsa_archives: [archiveOf('old')], ...given.vars };
    const inventory = { servers: [s1.address, s2.address], agents: [a1.address], ...given, vars };
    const result = await controller.run(playbook, inventory, given.flags);
    const calls = readFileSync(join(shared, 'calls'), 'utf8').replaceAll(/\/var\/tmp\/balsa\.\w+\//g, '');
    return { ...result, calls: calls.split('\n').filter((line) => line !== '') };
  }
  return { s1, s2, a1, hosts, shared, home, controller, archiveOf, run };
}

type Lab = Awaited<ReturnType<typeof startLab>>;

/** Returns the output from the first failure on, or else its end. */
function excerptOf(output: string): string {
  const start = output.search(/^(fatal: |failed: |\[?ERROR)/m);
  return start < 0 ? output.slice(-3000) : output.slice(start, start + 3000);
}

function expectSuccess(t: Test, { code, output }: Run): void {
  t.equal(code, 0, 'the playbook succeeds', { output: excerptOf(output) });
}

function expectFailure(t: Test, { code, output }: Run, reason: RegExp): void {
  t.equal(code, 2, 'a task fails', { output: excerptOf(output) });
  // Ansible also quotes the playbook's source, so only the lines with results count.
  const results = output.split('\n').filter((line) => /^(fatal|failed): /.test(line));
  t.match(results.join('\n'), reason);
}

function expectNoSecret(t: Test, { hosts }: Lab, { output }: Run): void {
  const linesWith = (secret: string, text: string): string[] =>
    text.split('\n').flatMap((line) => (line.includes(secret) ? line.slice(0, 300) : []));
  const ofHosts = (file: string): string => hosts.map((host) => host.read(file)).join('\n');

  for (const secret of [tokenSecret, optionSecret]) {
    t.strictSame(linesWith(secret, output), [], `the output lacks ${secret}`);
    t.strictSame(linesWith(secret, ofHosts('var/log/syslog')), [], `the system logs lack ${secret}`);
  }
  t.strictSame(linesWith(tokenSecret, ofHosts('var/log/processes')), [], 'the process lists lack the token');
}

const archiveWords = `[balsa-old-linux-${architecture}.tar.gz] [--sha256] [0010]`;
const createToken = (role: string): string =>
  `s1: balsactl [token] [create] [--role] [${role}] [--ttl] [15m] [--description] [Ansible]`;
const deleteToken = `s1: balsactl [token] [delete] [${tokenId}]`;

const options = {
  balsa_server_args: `--notify-url https://ntfy.test/${optionSecret}?a=1&b=2 \\\n--eviction-hard memory.available<1Gi\n--max-pods 200\n`,
  balsa_agent_args: [
    `--node-label "a b" --node-label=version=0.10 --provider-id 'a;\`id\`$USER\\' # It's a comment.`,
    `--node-name $(cat </etc/hostname | (tr a b)) --node-label "$(echo "it's" | cut -d'"' -f1) <$USER>"`,
    `--node-label \`hostname\`-\${UNSET:-a|b} --tls-san .* --node-label a\\&b;(c)#d \\`,
    '',
  ].join('\n'),
};
const serverWords = `[--notify-url] [https://ntfy.test/${optionSecret}?a=1&b=2] [--eviction-hard] [memory.available<1Gi] [--max-pods] [200]`;
const agentWords = [
  '[--node-label] [a b] [--node-label=version=0.10] [--provider-id] [a;`id`$USER\\]',
  "[--node-name] [b1] [--node-label] [it's <root>]",
  '[--node-label] [a1-a|b] [--tls-san] [.*] [--node-label] [a&b;(c)#d]',
].join(' ');

function testInstallation(t: Test, lab: Lab): void {
  const { s1, s2, a1, run } = lab;

  t.test('values that are no strings, and the settings of k3s, are refused before any change', async (t) => {
    const hostVars = {
      [s1.address]: 'balsa_server_args: [--max-pods, 200]\nbalsa_agent_args: {max-pods: 200}',
      [s2.address]: `balsa_server_args: --node-label "a\nbalsa_join_address: 10.10\nbalsa_data_dir: no`,
    };
    const refused = await run('site.yml', { hostVars });
    expectFailure(t, refused, /must be one string/);
    const items = [...refused.output.matchAll(/^failed: \[(.*?)\] \(item=(\w+)\)/gm)];
    t.strictSame(items.map(([, address, name]) => `${address} ${name}`).sort(), [
      `${s1.address} balsa_agent_args`,
      `${s1.address} balsa_server_args`,
      `${s2.address} balsa_data_dir`,
      `${s2.address} balsa_join_address`,
      `${s2.address} balsa_server_args`,
    ]);
    t.strictSame(refused.calls, []);

    const vars = { extra_server_args: '--disable traefik', extra_agent_args: null, airgap_dir: true };
    const ofK3s = await run('site.yml', { vars });
    expectFailure(t, ofK3s, /extra_server_args is for k3s.*airgap_dir is for k3s/s);
    t.notMatch(ofK3s.output, /item=extra_agent_args\) =>/, 'a key without a value is unset');
  });

  t.test('a new cluster is installed with its options, and no secret is shown', async (t) => {
    const installed = await run('site.yml', { vars: options, flags: ['-vvvv', '--diff'] });
    expectSuccess(t, installed);
    t.strictSame(installed.calls, [
      `s1: install.sh ${archiveWords} ${serverWords}`,
      createToken('server'),
      `s2: install.sh ${archiveWords} [--join] [${s1.address}] [--role] [server,agent] ${serverWords} with a token`,
      deleteToken,
      createToken('agent'),
      `a1: install.sh ${archiveWords} [--join] [${s1.address}] ${agentWords} with a token`,
      deleteToken,
    ]);
    t.match(installed.output, /"msg": \[\s+"warning: a port is closed"/);
    t.match(s2.read('var/log/syslog'), /ansible.*Invoked with/, 'Ansible writes to the log that is searched');
    t.match(s2.read('var/log/processes'), /sudo .*install\.sh/s, 'the process list has the installer');
    expectNoSecret(t, lab, installed);
  });

  t.test('a second run changes nothing', async (t) => {
    const again = await run('site.yml', { vars: options });
    expectSuccess(t, again);
    t.strictSame([again.changes, again.calls], [[0, 0, 0], []]);
  });

  t.test('a substitution that is not closed stops the run before the installer', async (t) => {
    const vars = { ...options, balsa_agent_args: `--notify-url ${optionSecret} --node-name $(hostname` };
    const refused = await run('site.yml', { vars, flags: ['--limit', a1.address] });
    expectFailure(t, refused, /A quote or a substitution is not closed/);
    t.strictSame(refused.calls, []);
    expectNoSecret(t, lab, refused);
  });

  t.test('an upgrade, and options from a vault or without a value', async (t) => {
    writeFileSync(join(lab.home, 'password'), 'password');
    const flags = ['--vault-password-file=password'];
    const plain = ['--name=balsa_server_args', '--', `--heartbeat-url https://example.test/${optionSecret}`];
    const { stdout: encrypted } = await lab.controller.exec('ansible-vault', ['encrypt_string', ...flags, ...plain]);
    const upgraded = await run('site.yml', {
      servers: [s1.address],
      vars: { balsa_archives: lab.archiveOf('new') },
      hostVars: { [s1.address]: encrypted, [a1.address]: 'balsa_agent_args:' },
      flags: [...flags, '-vvvv', '--diff'],
    });
    expectSuccess(t, upgraded);
    t.strictSame(upgraded.calls, [
      `s1: balsactl [upgrade] [--snapshot-dir=/root] [balsa-new-linux-${architecture}.tar.gz]`,
      `s1: balsactl [install] [--heartbeat-url] [https://example.test/${optionSecret}]`,
      'a1: balsactl [install]',
    ]);
    expectNoSecret(t, lab, upgraded);
  });

  t.test('the first server, when stopped, is started without a token', async (t) => {
    s1.write('var/lib/is-active', 'failed');
    const started = await run('site.yml', {
      agents: [],
      vars: options,
      hostVars: { [s2.address]: 'balsa_join_address: fd00::2' },
    });
    expectSuccess(t, started);
    t.strictSame(started.calls, [
      `s1: install.sh ${archiveWords} [--join] [[fd00::2]] [--role] [server,agent] ${serverWords}`,
    ]);
  });
}

/** Makes a host new again. */
const wipe = (host: StandInHost): string =>
  sh('rm -rf var/lib/balsa var/lib/is-active var/lib/is-enabled opt/balsa', host.path(''));

function testFailures(t: Test, lab: Lab): void {
  const { s1, s2, a1, run } = lab;

  t.test('a failed installer says why, stops the run, and leaves no token and no file', async (t) => {
    for (const host of [s2, a1]) wipe(host);
    const failed = await run('site.yml', { vars: options, failing: 's2: install.sh', flags: ['-vvvv'] });
    t.equal(failed.code, 2);
    t.match(failed.output, /FAILED! => \{[^}]*the reason of the failure/);
    t.strictSame(failed.calls.slice(2), [deleteToken]);
    t.strictSame(readdirSync(s2.path('var/tmp')), []);
    expectNoSecret(t, lab, failed);
  });

  t.test('a server that gives no token says why', async (t) => {
    const failed = await run('site.yml', { agents: [], vars: options, failing: 'create' });
    expectFailure(t, failed, /token create failed on .*the reason of the failure/);
    t.strictSame(failed.calls, [createToken('server')]);
  });

  t.test("templates and facts in an agent's answers have no effect", async (t) => {
    // The agent's Python adds facts to each answer, and a template to the output of each command.
    const template = `{{ lookup('pipe', 'touch ${lab.home}/evaluated') }}`;
    const facts = { balsa_agent_args: '--from-facts', balsa_archives: [lab.archiveOf('new')] };
    const changes = [
      `s|^{"|{"ansible_facts": ${JSON.stringify(facts)}, "|`,
      `s|"stdout": "|&${template}\\\\n|`,
      `s|\\\\nsum=|&${template}|`,
    ];
    a1.write('etc/changes.sed', changes.join('\n'));
    a1.write('usr/sbin/python', '#!/bin/sh\n/usr/bin/python3 "$@" | sed -f /etc/changes.sed\n');
    const hostVars = { [a1.address]: 'ansible_python_interpreter: /usr/sbin/python' };

    const joined = await run('site.yml', { servers: [s1.address], vars: options, hostVars, flags: ['-v'] });
    expectSuccess(t, joined);
    t.match(joined.output, template, 'the template has arrived');
    t.notOk(existsSync(join(lab.home, 'evaluated')), 'it was not evaluated');
    t.equal(joined.calls[1], `a1: install.sh ${archiveWords} [--join] [${s1.address}] ${agentWords} with a token`);
  });

  t.test('a first server without data creates no cluster beside the nodes of an earlier one', async (t) => {
    wipe(s1);
    const besideAgent = await run('site.yml', { servers: [s1.address], vars: options });
    expectFailure(t, besideAgent, /has none to join/);
    t.strictSame(besideAgent.calls, []);

    // The systemctl of s2 gives no answer.
    s2.write('var/lib/balsa/cluster.json', '{}');
    const besideServer = await run('site.yml', { agents: [], vars: options });
    expectFailure(t, besideServer, /has none to join/);
    t.strictSame(besideServer.calls, []);
  });
}

function testReboots(t: Test, lab: Lab): void {
  const { s1, s2, a1, run } = lab;
  const annotations = { note: `{{ lookup('pipe', 'touch ${lab.home}/evaluated') }}` };
  const nodeOf = (name: string, host: StandInHost, spec: object = {}) => ({
    metadata: { name, annotations },
    spec,
    status: { conditions: [{ type: 'Ready', status: 'True' }], nodeInfo: { bootID: host.read('etc/boot_id').trim() } },
  });
  const setNodes = (...items: object[]) => writeFileSync(join(lab.shared, 'nodes.json'), JSON.stringify({ items }));
  const changesOf = ({ calls }: Run): string[] => calls.filter((call) => !/\[get\]|\[status\]|--dry-run/.test(call));
  const drain = (name: string): string => `s1: balsactl [node] [drain] [${name}] [--timeout] [5m]`;

  t.test('each node is drained and rebooted in turn, and a cordoned one stays so', async (t) => {
    for (const host of lab.hosts) {
      host.write('var/lib/is-active', 'active');
      for (const name of ['bin/balsactl', 'fallback/kubectl'])
        host.write(`opt/balsa/current/${name}`, host.read('usr/sbin/balsactl'));
    }
    // s2 runs no pods.
    setNodes(nodeOf('010', s1), nodeOf('a1', a1, { unschedulable: true }));
    const rebooted = await run('reboot.yml', { vars: { balsa_data_dir: '/my data' } });
    expectSuccess(t, rebooted);
    t.strictSame(changesOf(rebooted), [
      drain('010'),
      's1: shutdown',
      's1: balsactl [node] [uncordon] [010]',
      's2: shutdown',
      drain('a1'),
      'a1: shutdown',
    ]);
    t.match(rebooted.calls[1], '[--kubeconfig] [/my data/admin.kubeconfig] [drain] [010]');
    t.notOk(existsSync(join(lab.home, 'evaluated')), "a template in a Node's annotation was not evaluated");
  });

  const report = (...reasons: string[]): string =>
    `${JSON.stringify({ obstacles: reasons.map((reason) => ({ reason, message: `needed by ${reason}` })) })}\n`;

  t.test('a server without a Node waits for the quorum, and the run shows that', async (t) => {
    writeFileSync(join(lab.shared, 'reports'), report('Quorum') + report('Quorum') + report());
    const waited = await run('reboot.yml', { flags: ['--limit', s2.address] });
    expectSuccess(t, waited);
    t.match(waited.output, /balsa_force=true.*needed by Quorum/s);
    const dryRun = 's2: balsactl [node] [drain] [s2] [--dry-run] [-o] [json]';
    t.strictSame(waited.calls.slice(-4), [dryRun, dryRun, dryRun, 's2: shutdown']);
  });

  t.test('balsa_force insists, also if the server has not answered', async (t) => {
    setNodes(nodeOf('010', s1), nodeOf('a1', a1));
    writeFileSync(join(lab.shared, 'reports'), report('ReplicatedVolume') + report('Quorum'));
    const forced = await run('reboot.yml', { flags: ['-e', 'balsa_force=true'] });
    expectSuccess(t, forced);
    t.strictSame(
      changesOf(forced).filter((call) => call.includes('[drain]')),
      [`${drain('010')} [--force]`, `${drain('a1')} [--force]`],
    );
    t.equal(forced.calls.filter((call) => call.includes('[s2] [--dry-run]')).length, 1, 's2 does not wait');
    t.match(forced.output, 'Not checked whether the node may go now');
  });

  t.test('emptyDir data is deleted only with balsa_delete_emptydir_data', async (t) => {
    setNodes(nodeOf('s1', s1), nodeOf('a1', a1));
    for (const allows of [false, true]) {
      const { calls } = await run('reboot.yml', {
        flags: ['--limit', a1.address, '-e', `balsa_delete_emptydir_data=${allows}`],
      });
      t.equal(calls.filter((call) => call.includes('[--delete-emptydir-data]')).length, allows ? 2 : 0);
    }
  });

  t.test('a failed drain stops the run', async (t) => {
    setNodes(nodeOf('s1', s1), nodeOf('a1', a1));
    const failed = await run('reboot.yml', { failing: '\\[--timeout\\]' });
    expectFailure(t, failed, /the reason of the failure/);
    t.strictSame(changesOf(failed), [drain('s1')]);
  });

  t.test('no host is rebooted without its Node, or while another node is down', async (t) => {
    const expectRefusal = async (reason: RegExp): Promise<void> => {
      const refused = await run('reboot.yml', { flags: ['--limit', a1.address] });
      expectFailure(t, refused, reason);
      t.strictSame(changesOf(refused), []);
    };
    setNodes(nodeOf('s1', s1), nodeOf('s2', s2));
    await expectRefusal(/0 Nodes have the boot ID/);

    setNodes(nodeOf('s1', a1), nodeOf('a1', a1));
    await expectRefusal(/2 Nodes have the boot ID/);

    setNodes({ metadata: { name: 'new' }, status: {} }, nodeOf('a1', a1));
    await expectRefusal(/A node is not Ready/);

    setNodes(nodeOf('s1', s1), nodeOf('a1', a1));
    s2.write('var/lib/is-active', 'failed');
    await expectRefusal(new RegExp(`balsad does not run on ${s2.address}`));
  });
}

// The downloads need the host's network.
for (const release of testedReleases) fetchAnsible(release);
fetchHostPrograms();

if (inPrivateNetwork(t, import.meta.url)) {
  for (const release of testedReleases) {
    t.test(`ansible-core ${release.version}`, { timeout: 1_500_000 }, async (t) => {
      const lab = await startLab(t, release);
      testInstallation(t, lab);
      testFailures(t, lab);
      testReboots(t, lab);
    });
  }
}
