import { setTimeout as delay } from 'node:timers/promises';
import type { Answer } from '../../../daemon/api/testing/http.ts';
import { comparable, differencesOf, settledValue, valueDifferences } from './differences.ts';
import type { Part } from './pair.ts';
import { playScripts } from './scripts.ts';
import { audited } from './surveys/auditing.ts';

const ofConnection = ['date', 'connection', 'keep-alive', 'content-length', 'transfer-encoding'];

function view(key: string, value: Answer['body']): unknown {
  if (ofConnection.includes(key) || key === 'warning') return undefined;
  if (key === 'requestURI') return value.replace(/(continue|resourceVersion)=[^&]*/g, '$1');
  // A message lists its causes in an order of chance; the scripts compare those.
  return value?.details?.causes || /: echo /.test(value?.message) ? { ...value, message: '', details: {} } : value;
}

/** What all the scripts leave in the audit logs, and the headers of their answers. */
export const compareAudit: Part = ({ withPair, only, directory }) => {
  const { settings, flags, events } = audited(directory, { rules: [{ level: 'RequestResponse', users: ['admin'] }] });
  return withPair({ settings, flags }, async (pair) => {
    const played = await playScripts(pair, only);
    await delay(200);
    const recorded = events();
    pair.report.isBrief = true;
    for (const { script, line, answers } of played) {
      // Records of answers that differ are bound to differ.
      if (differencesOf(comparable(answers[0]), comparable(answers[1])).length > 0) continue;
      const [ours, theirs] = answers.map(({ headers }) =>
        settledValue(JSON.parse(JSON.stringify({ headers, ...recorded.get(String(headers['audit-id'])) }, view))),
      );
      pair.report.add(`audit of ${script}: ${line}`, valueDifferences(ours, theirs));
    }
  });
};
