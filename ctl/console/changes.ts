import { humanDuration } from '../../daemon/apimachinery/duration.ts';
import { resourcePath } from '../../daemon/client/resource-path.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { rawText } from '../client/raw.ts';
import { diffLines, type HistoryOptions, readHistory } from '../history/index.ts';
import { resourceOf } from './kinds.ts';
import type { Calls, Target } from './protocol.ts';

const maxDiffLines = 300;

/** An object's recorded changes, newest first. */
export async function changesOf(
  client: ControlClient,
  target: Target,
  options: HistoryOptions,
): Promise<Calls['history']['reply']> {
  const path = resourcePath(resourceOf(target.kind), target);
  const { changes, since, now, more, warnings } = await readHistory((url) => rawText(client, url), path, options);
  const reach = more
    ? `These are the last ${changes.length} changes; balsactl history shows more.`
    : `The history reaches back ${humanDuration(Date.parse(now) - Date.parse(since))}.`;
  return {
    note: [reach, ...warnings].join(' '),
    changes: changes.toReversed().map(({ revision, time, type, manager, user, diff = [], unreadable }) => {
      const lines = diffLines(diff).map(({ sign, text }) => `${sign} ${text}`);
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
