// The body and headers of a notification, for each kind of receiver.
import type { Config } from '../../config/options.ts';
import type { OpenProblem } from './ledger.ts';

export interface News {
  /** Tells this cluster's messages from another's. */
  readonly cluster: string;
  readonly now: number;
  readonly isTest: boolean;
  readonly began: readonly OpenProblem[];
  readonly ended: readonly OpenProblem[];
  /** All that the receiver has been told of and that lasts, with `began`. */
  readonly open: readonly OpenProblem[];
}

export interface Format {
  /** The receiver forgets a problem unless it is repeated. */
  readonly repeats?: true;
  render(news: News): { readonly headers: Readonly<Record<string, string>>; readonly body: string };
}

const testText = 'This is a test. Problems of the cluster will be sent here.';
const maxFieldLength = 500;
/** ntfy turns a body of 4096 bytes into an attachment. */
const maxTextBytes = 3800;
/** A dead cluster repeats nothing, and its alerts must not look resolved for that. */
const alertLifetimeMs = 7 * 24 * 3_600_000;

/** Names and causes are partly users' text. */
const oneLine = (text: string): string => text.slice(0, maxFieldLength).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, ' ');
const iso = (time: number): string => new Date(time).toISOString();
const asJson = (value: unknown) => ({ headers: { 'content-type': 'application/json' }, body: JSON.stringify(value) });

const fieldsOf = ({ id, summary, cause, next, namespace, since }: OpenProblem) => ({
  id,
  namespace,
  summary: oneLine(summary),
  cause: cause ? oneLine(cause) : undefined,
  next: oneLine(next),
  since: iso(since),
});

function textOf({ cluster, isTest, began, ended }: News): string {
  // The cluster's own problems and those that need a decision come first, so that no namespace can push them out.
  const rankOf = ({ namespace, needsDecision }: OpenProblem): number =>
    namespace === undefined || needsDecision ? 0 : 1;
  const ownFirst = began.toSorted((a, b) => rankOf(a) - rankOf(b));
  const paragraphs = [
    ...(isTest ? [testText] : []),
    ...ownFirst
      .map(fieldsOf)
      .map(({ summary, cause, next }) => `Problem: ${summary}${cause ? `\nCause: ${cause}` : ''}\nNext: ${next}`),
    ...ended.map(({ summary }) => `Over: ${oneLine(summary)}`),
  ];

  let text = `Balsa cluster ${cluster}`;
  for (const [index, paragraph] of paragraphs.entries()) {
    if (Buffer.byteLength(text + paragraph) > maxTextBytes)
      return `${text}\n\n... and ${paragraphs.length - index} more: run balsactl status`;
    text += `\n\n${paragraph}`;
  }
  return text;
}

/** Slack reads these three as markup. Mattermost and Discord also notify everybody at `@channel` or `@everyone`. */
const withoutMarkup = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('@', '@\u200b');

function alertsOf({ cluster, now, isTest, open, ended }: News): object[] {
  const alert = (problem: OpenProblem, endsAt: number) => {
    const { id, namespace, since, summary, cause, next } = fieldsOf(problem);
    return {
      labels: { alertname: 'BalsaProblem', cluster, problem: id, namespace },
      annotations: { summary, description: [cause ?? [], `Next: ${next}`].flat().join('\n') },
      startsAt: iso(Math.min(Date.parse(since), now)),
      endsAt: iso(endsAt),
    };
  };
  const test = { labels: { alertname: 'BalsaTest', cluster }, annotations: { summary: testText } };
  return [
    ...(isTest ? [test] : []),
    ...open.map((problem) => alert(problem, now + alertLifetimeMs)),
    ...ended.map((problem) => alert(problem, now)),
  ];
}

export const formats: Readonly<Record<Config['notifyFormat'], Format>> = {
  json: {
    render: (news) =>
      asJson({
        cluster: news.cluster,
        time: iso(news.now),
        test: news.isTest,
        text: textOf(news),
        problems: news.began.map(fieldsOf),
        resolved: news.ended.map(fieldsOf),
      }),
  },
  ntfy: {
    render: (news) => ({
      headers: {
        'content-type': 'text/plain; charset=utf-8',
        title: news.isTest ? 'Balsa: test' : news.began.length > 0 ? 'Balsa: problem' : 'Balsa: all clear',
        priority: news.began.length > 0 ? 'high' : 'default',
      },
      body: textOf(news),
    }),
  },
  slack: { render: (news) => asJson({ text: withoutMarkup(textOf(news)), mrkdwn: false }) },
  alertmanager: { repeats: true, render: (news) => asJson(alertsOf(news)) },
};
