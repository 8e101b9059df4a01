// Stored data names its nodes, their addresses and their directories, so these are the same wherever it is written or opened.

import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Switch } from '../../harness/namespace.ts';
import { type Programs, TestNode } from '../../harness/test-node.ts';

/** The directory that an archive holds. */
export const site = '/var/lib/released-data';
export const snapshotFile = `${site}/release.snapshot`;
/** The time of the recording, and the release's own answers. */
export const expectedFile = `${site}/expected.json`;

export const archiveOf = (version: string): string => join(import.meta.dirname, `recordings/${version}.tar.xz`);

type Nodes = Record<'server' | 'agent' | 'spare', TestNode>;

/** Runs `use` with nodes that are not yet started. Call `onOwnHost` or `enterOwnHost` first. */
export async function withSite(programs: Programs, use: (nodes: Nodes) => Promise<void>): Promise<void> {
  const wires = new Switch('switch', '10.77.0');
  const plug = (name: string): TestNode => {
    const node = new TestNode(wires.plug(name), [], programs);
    const directory = `${site}/${name}-node`;
    rmSync(node.directory, { recursive: true });
    mkdirSync(directory, { recursive: true });
    return Object.assign(node, { directory, dataDir: `${directory}/data`, runDir: `${directory}/run` });
  };

  const nodes = { server: plug('server'), agent: plug('agent'), spare: plug('spare') };
  try {
    await use(nodes);
  } finally {
    await Promise.all(Object.values(nodes).map((node) => node.destroy()));
    wires.destroy();
    rmSync(site, { recursive: true });
  }
}
