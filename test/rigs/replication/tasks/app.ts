import assert from 'node:assert/strict';
import type { ReplicationHealth } from '../../../../daemon/volumes/replication/rules/health.ts';
import { type StorageMachine, volumesDirectory } from '../../../harness/machines/storage-machine.ts';
import { claim, deploymentWithClaim } from '../../../harness/volumes.ts';
import type { ReplicationSite } from '../site.ts';

export const claimFields = { size: '10Mi', storageClassName: 'replicated' };

export interface Pair {
  readonly primary: StorageMachine;
  readonly standby: StorageMachine;
}

/** A Deployment with the claim `name` at /data, and a second claim at /data/more. */
export class App {
  readonly site: ReplicationSite;
  readonly name: string;
  readonly claims: readonly string[];

  constructor(site: ReplicationSite, name: string) {
    this.site = site;
    this.name = name;
    this.claims = [name, `${name}-more`];
  }

  async deploy(): Promise<void> {
    const deployment = deploymentWithClaim(this.name, {
      volumes: [{ name: 'more', persistentVolumeClaim: { claimName: this.claims[1]! } }],
      container: { volumeMounts: [{ name: 'more', mountPath: '/data/more' }] },
    });
    await this.site.server.apply(...this.claims.map((name) => claim(name, claimFields)), deployment);
    await this.write('first');
    await this.protectedPair();
  }

  /** Runs a script in /data of a Deployment's pod, until it succeeds. */
  async run(script: string, deployment = this.name): Promise<string> {
    const command = ['exec', `deployment/${deployment}`, '--', 'sh', '-ec', `cd /data; ${script}`];
    const attempt = async () => ({ output: await this.site.server.kubectl(command, { timeout: 60_000 }) });
    return (await this.site.retry(`${deployment} runs ${script}`, attempt)).output.trim();
  }

  async write(text: string): Promise<void> {
    await this.run(`echo ${text} | tee file > more/file; sync file more/file . more`);
  }

  async expect(text: string): Promise<void> {
    assert.equal(await this.run('cat file more/file'), `${text}\n${text}`);
  }

  /** What `balsactl volume list` says about each claim. */
  async health(claims = this.claims): Promise<ReplicationHealth[]> {
    const rows = JSON.parse(await this.site.server.balsactlOutput('volume', 'list', '-o', 'json'));
    return claims.map((name) => rows.find((row) => row.claim === `default/${name}`)?.replication);
  }

  async trash(): Promise<{ id: string; claim: string; node: string; trashCause: string }[]> {
    return JSON.parse(await this.site.server.balsactlOutput('volume', 'trash', '-o', 'json'));
  }

  /** Waits until every claim is in that state. */
  reaches(state: ReplicationHealth['state'], claims = this.claims): Promise<ReplicationHealth[]> {
    const check = async () => {
      const all = await this.health(claims);
      assert.ok(
        all.every((health) => health?.state === state),
        JSON.stringify(all),
      );
      return all;
    };
    return this.site.retry(`${claims} are ${state}`, check, 2000);
  }

  /** Waits until all claims are protected, with the same primary and the same standby. */
  protectedPair(): Promise<Pair> {
    return this.site.retry('the claims share their nodes', async () => {
      const [first, second] = (await this.reaches('Protected')).map(({ copies }) =>
        copies.slice(0, 2).map(({ node }) => this.site.machineNamed(node)),
      );
      assert.equal(`${first!.map(({ name }) => name)}`, `${second!.map(({ name }) => name)}`);
      return { primary: first![0]!, standby: first![1]! };
    });
  }

  /** Runs the command of that kind which `balsactl status` prints for each claim. `node` fills its placeholder. */
  async followAdvice(kind: 'use-copy' | 'discard-copy', node: string): Promise<void> {
    const { server, retry } = this.site;
    for (const name of this.claims) {
      const pattern = new RegExp(`balsactl (volume ${kind} ${name} -n default --node) (${node}|<node>)`);
      const follow = async () => {
        const { stdout } = await server.balsactl('status');
        const [, command] = pattern.exec(stdout) ?? assert.fail(stdout);
        return server.balsactlOutput(...command!.split(' '), node, '--yes');
      };
      await retry(`the advice for ${name} works`, follow, 2000);
    }
  }

  /** Deletes every workload and claim, empties the trash, and waits until no machine has a file or a device of theirs. */
  async delete(): Promise<void> {
    const { server, machines, retry } = this.site;
    await server.kubectl(['delete', 'deployments,persistentvolumeclaims', '--all', '--wait=false']);
    const leftovers = `ls ${volumesDirectory}/.balsa-images 2>/dev/null; grep cs: /proc/drbd; losetup; true`;
    const isClean = async () => {
      assert.equal(await server.kubectl(['get', 'persistentvolumes', '-o', 'name']), '');
      for (const { id } of await this.trash()) await server.balsactl('volume', 'erase', id, '--yes');
      for (const machine of machines) assert.equal(await machine.sh(leftovers), '', `left on ${machine.name}`);
      assert.doesNotMatch(await server.kubectl(['get', 'secrets', '-A', '-o', 'name']), /balsa-drbd/);
      return true;
    };
    await retry('the volumes are deleted', isClean, 2000);
  }
}

export const capacityOf = ({ site, name }: App): Promise<string> =>
  site.server.kubectl(['get', 'pvc', name, '-o', 'jsonpath={.status.capacity.storage}']);
