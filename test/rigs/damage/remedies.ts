// What nodes and `balsactl status` print about damage, and what an administrator does who takes it literally.
import { join } from 'node:path';
import { outputOf } from '../../harness/commands.ts';
import { copy, isThere, remove } from './entries.ts';
import type { DamageSite } from './site.ts';

interface Remedy {
  readonly name: string;
  readonly words: RegExp;
  readonly applies?: (site: DamageSite, found: RegExpExecArray) => boolean;
  /** It is done while the node runs. For the others, the node is switched off and on. */
  readonly isOnline?: true;
  /** `path`: the damaged entry, below the data directory. */
  readonly follow: (site: DamageSite, found: RegExpExecArray, path: string) => unknown;
}

const succeed = async (site: DamageSite, ...args: string[]): Promise<string> =>
  outputOf(`balsactl ${args.join(' ')}`, await site.balsactl(...args)).trim();

const hasPeer = ({ peer }: DamageSite): boolean => peer !== undefined;
const isOwnEntry = ({ victim }: DamageSite, [, path]: RegExpExecArray): boolean =>
  path.startsWith(`${victim.node.dataDir}/`) && isThere(path);
const removal = (name: string, words: RegExp): Remedy => ({
  name,
  words,
  applies: isOwnEntry,
  follow: (_, [, path]) => remove(path),
});

/** Those that cost least come first. */
export const remedies: readonly Remedy[] = [
  removal('move it away', /(\/\S+) cannot be read .*move it away/),
  {
    name: 'fsck, which clears the entry',
    words: /cannot be read .* may need fsck/,
    follow: ({ victim }, _, path) => remove(join(victim.node.dataDir, path)),
  },
  removal('remove it', /(\/[^\s:]+).*\bremove it\b/),
  removal("move containerd's files away", /[Mm]ove (\/\S+) away and reboot/),
  {
    name: 'copy it from another server',
    words: /copy (it|the file) from another server/,
    applies: hasPeer,
    follow: ({ peer, victim }, _, path) => copy(join(peer.node.dataDir, path), join(victim.node.dataDir, path)),
  },
  {
    name: 'rejoin',
    words: /(run|use) balsad rejoin/,
    applies: hasPeer,
    async follow(site) {
      // With an agent's token, the command would wait for the Node to turn NotReady.
      const token = await succeed(site, 'token', 'create', '--role=server');
      await site.victim.node.balsad('rejoin', site.peer.address, `--token=${token}`);
    },
  },
  {
    name: 'restore the snapshot',
    words: /balsactl snapshot restore|restore a snapshot/,
    applies: (site) => !hasPeer(site),
    async follow(site) {
      const { node, role } = site.victim;
      await succeed(site, 'snapshot', 'restore', site.snapshot, '--replace', ...node.identityFlags, `--role=${role}`);
      site.writes = [...site.writesInSnapshot];
    },
  },
  {
    name: 'accept the volume',
    words: /has no identity.*balsactl volume accept (pvc-[\w-]+)/,
    isOnline: true,
    follow: (site, [, volume]) => succeed(site, 'volume', 'accept', volume, '--yes'),
  },
  {
    name: "restore the volume's backup",
    words: /_default_(\w+) .*restore a backup of its claim/,
    isOnline: true,
    follow: (site, [, claim]) => succeed(site, 'volume', 'restore', claim, '--yes'),
  },
];
