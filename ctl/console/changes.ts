import { humanDuration } from '../../daemon/apimachinery/duration.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { diffLines, type FieldChange, type HistoryOptions, readHistory } from '../history/index.ts';
import type { Located } from './parameters.ts';
import type { Calls } from './protocol.ts';
import { hideSecretChanges } from './secrets.ts';

const maxDiffLines = 300;

export const isOfStatus = ({ path }: FieldChange): boolean => /^status($|[.[])/.test(path);

/** Every diff reaches the page through this. */
export const diffText = (diff: readonly FieldChange[], hideValues: boolean): string[] =>
  diffLines(hideValues ? hideSecretChanges(diff) : diff).map(({ sign, text }) => `${sign} ${text}`);

/** An object's recorded changes, newest first. */
export async function changesOf(
  client: ControlClient,
  { kind, path }: Located,
  options: HistoryOptions,
): Promise<Calls['history']['reply']> {
  const { changes, since, now, more, warnings } = await readHistory(apiOf(client).text, path, options);
  const reach = more
    ? `These are the last ${changes.length} changes; balsactl history shows more.`
    : `The history reaches back ${humanDuration(Date.parse(now) - Date.parse(since))}.`;
  return {
    note: [reach, ...warnings].join(' '),
    changes: changes.toReversed().map(({ revision, time, type, manager, user, diff = [], unreadable }) => {
      const shown = options.withoutStatus ? diff.filter((change) => !isOfStatus(change)) : diff;
      const lines = diffText(shown, kind === 'Secret' && !options.showSecrets);
      const rest = lines.length > maxDiffLines ? [`  and ${lines.length - maxDiffLines} more lines`] : [];
      return {
        revision,
        time,
        action: type,
        manager: [...new Set([manager, user])].filter(Boolean).join(' as '),
        diff: unreadable === undefined ? [...lines.slice(0, maxDiffLines), ...rest] : [`  ${unreadable}`],
      };
    }),
  };
}
