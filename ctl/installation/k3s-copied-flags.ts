// A command line of `balsactl install` may repeat the flags of k3s's unit, and omit those that would keep the node from
// starting. Those flags must stay omitted.

import type { K3sNote } from '../../daemon/config/k3s/k3s-config.ts';
import type { K3sCommand } from '../../daemon/config/k3s/load.ts';
import { lastText } from '../../daemon/config/k3s/settings.ts';
import type { K3sService } from './k3s-service.ts';

/**
 * Whether the command line looks like a copy of the flags in k3s's unit: it repeats one of them, or has `--cluster-init`. The
 * commands that `migrate check` prints may repeat a flag too. They are told apart by their empty `--server` or their join token.
 */
export function isCopyOfUnit({ settings }: K3sCommand, { flags }: K3sService): boolean {
  if (settings.get('server')?.at(-1)?.text === '' || lastText(settings, 'token').includes('@sha256:')) return false;
  const isRepeated = (name: string): boolean => flags.has(name) && lastText(flags, name) === lastText(settings, name);
  return settings.has('cluster-init') || [...settings.keys()].some(isRepeated);
}

/**
 * Removes two kinds of flags from k3s's service: those with which Balsa would not start, according to `verdicts`, and a
 * server's `--server` if the command line lacks it. Adds a note for each removed flag.
 */
export function withoutOmitted(
  service: K3sService,
  { role, settings }: K3sCommand,
  verdicts: readonly K3sNote[],
  notes: K3sNote[],
): K3sService {
  const flags = new Map(service.flags);
  for (const [name, values] of service.flags) {
    const refusal = verdicts.find(
      (note) => note.isVital && values.some(({ source }) => `${note.source} `.startsWith(`${source} `)),
    );
    const wouldJoin = name === 'server' && role === 'server' && !settings.has(name);
    if (refusal === undefined && !wouldJoin) continue;
    flags.delete(name);
    const reason = refusal?.reason ?? 'the command gives its own flags without this one: to join that server, add it';
    notes.push({ source: values[0]!.source, reason });
  }
  return { ...service, flags };
}
