import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ipamDirOf, networkName } from '../../../daemon/network/cni-config.ts';
import type { Random } from '../simulation/random.ts';
import { operations } from './operations.ts';
import { type PowerCutSite, timeoutMs } from './site.ts';

export interface Cut {
  /** The copy of the disk. */
  readonly image: string;
  readonly moment: string;
  readonly confirmed: readonly string[];
  readonly interrupted?: string;
}

const pollIntervalMs = 5;

/**
 * Runs an operation, and returns `count` cuts from within it and one from right after it. Every state of the disk that a poll sees is
 * equally likely to be chosen (reservoir sampling), so cuts fall where the writes are, however fast the machine is.
 */
export async function cutsOf(
  site: PowerCutSite,
  name: string,
  confirmed: string[],
  count: number,
  random: Random,
): Promise<Cut[]> {
  const cuts: Cut[] = [];
  await operations[name]!.prepare?.(site, random);
  const done = operations[name]!.run(site).then(() => true);
  for (let states = 0, last = site.disk.writes(); !(await Promise.race([done, delay(pollIntervalMs, false)]));) {
    const writes = site.disk.writes();
    if (writes === undefined || writes === last) continue;
    const slot = ++states <= count ? states - 1 : random.below(states);
    if (slot < count) {
      const image = join(site.scratch, `${name}-${slot}.img`);
      site.copyDisk(image, random.chance(0.5));
      cuts[slot] = { image, moment: `${name}, state ${states}`, confirmed, interrupted: name };
    }
    last = site.disk.writes();
  }
  const image = join(site.scratch, `${name}-confirmed.img`);
  site.copyDisk(image, count === 0 || random.chance(0.5));
  return [...cuts, { image, moment: `${name}, confirmed`, confirmed: [...confirmed, name] }];
}

/** Boots from a cut. Throws unless the nodes get Ready, all that was confirmed is there, and the pods run and can be deleted. */
export async function boot(site: PowerCutSite, { image, confirmed, interrupted }: Cut): Promise<void> {
  const begun = [confirmed, interrupted ?? []].flat();
  const nodes = begun.includes('join') ? [site.server, site.joiner] : [site.server];
  site.disk.mount(image);
  await Promise.all(nodes.map((node) => node.start(timeoutMs)));
  if (interrupted !== undefined) await operations[interrupted]!.resume?.(site);
  for (const name of begun) await operations[name]!.check(site);
  await site.server.kubectl(['delete', 'pods', '--all', '--timeout=110s']);
  for (const directory of nodes.map(({ dataDir }) => join(ipamDirOf(dataDir), networkName)).filter(existsSync))
    await site.retry('all pod addresses are free', async () => {
      assert.deepEqual(readdirSync(directory).filter(isIP), []);
      return true;
    });
}
