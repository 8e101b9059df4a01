// The request that carries a notification, for each kind of receiver.
import type { Config } from '../../config/options.ts';
import { type EndedProblem, holdMs, type OpenProblem } from './ledger.ts';
import {
  bodyOf,
  detailsOf,
  type Escape,
  isTest,
  isUrgent,
  lineOf,
  type News,
  nextOf,
  testText,
  textOf,
  titleOf,
} from './message.ts';

export interface Rendered {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** Added to the receiver's URL. */
  readonly query?: Readonly<Record<string, string>>;
}

export interface Format {
  /** The receiver forgets a problem unless it is repeated. So `began` has all open problems, and `ended` all recent ends. */
  readonly repeats?: true;
  /** Of the title and the body together. More news takes several messages. */
  readonly maxBytes: number;
  readonly escape?: Escape;
  render(news: News, url: URL): Rendered;
}

/**
 * A dead cluster repeats nothing, and its alerts must not look resolved for that. But nobody ends the alerts
 * of a cluster that was deleted, restored to an earlier state, or given another receiver.
 */
const alertLifetimeMs = 24 * 3_600_000;

const iso = (time: number): string => new Date(time).toISOString();
const asJson = (value: unknown): Rendered => ({
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify(value),
});
/** A test must be heard, or nobody would know that an urgent message will be. */
const isQuiet = (news: News): boolean => !isUrgent(news) && !isTest(news);

const fieldsOf = (problem: OpenProblem): object => ({
  id: problem.id,
  namespace: problem.namespace,
  level: problem.isWarning ? 'will-break' : 'down',
  summary: lineOf(problem.summary, 500),
  cause: problem.cause ? lineOf(problem.cause, 500) : undefined,
  next: nextOf(problem),
  since: iso(problem.since),
  staysDown: problem.staysDown,
  flapping: problem.isFlapping || undefined,
});

/** Slack reads the first three as markup. Compatible services also know `@everyone` and Markdown's links. */
const escapeForSlack: Escape = (line) =>
  line
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replace(/@|\](?=\()|:(?=\/\/)/g, '$&\u200b');

/** Discord shows a code block as it is, and only backticks could end one. */
const escapeForDiscord: Escape = (line) => line.replaceAll('`', "'");
const discordFlags = { suppressEmbeds: 1 << 2, suppressNotifications: 1 << 12 };

/** A header is ASCII, and ntfy decodes RFC 2047's words in it. */
const asHeader = (text: string): string =>
  /[^ -~]|=\?/.test(text) ? `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=` : text;

/**
 * The labels are an alert's identity, so they come from the ledger alone, and the cluster's name is none of them.
 * An outage has no `severity`, because an open alert ends only under the labels that it began with.
 */
function alertsOf(news: News): object[] {
  const { cluster, now, began, ended } = news;
  const alertOf = (problem: OpenProblem, endsAt: number) => ({
    labels: {
      alertname: 'BalsaProblem',
      cluster: problem.cluster ?? cluster.id,
      problem: problem.id,
      namespace: problem.namespace,
      severity: problem.level === 'will-break' ? 'warning' : undefined,
    },
    annotations: {
      summary: lineOf(problem.summary, 500),
      description: detailsOf(problem).join('\n'),
      cluster_name: cluster.name,
    },
    startsAt: iso(Math.min(problem.since, now, endsAt)),
    endsAt: iso(endsAt),
  });
  if (isTest(news))
    return [{ labels: { alertname: 'BalsaTest', cluster: cluster.id }, annotations: { summary: testText } }];

  // Alertmanager ignores an end that lies in the future by its own clock. The problem has been gone for `holdMs`.
  const ends = (ended as EndedProblem[]).map((problem) => alertOf(problem, problem.endedAt - holdMs));
  const alerts = [...ends, ...began.map((problem) => alertOf(problem, now + alertLifetimeMs))];
  // An alert that fires again replaces its earlier end.
  return [...new Map(alerts.map((alert) => [JSON.stringify(alert.labels), alert])).values()];
}

export const formats: Readonly<Record<Config['notifyFormat'], Format>> = {
  json: {
    maxBytes: 16_000,
    render: (news) =>
      asJson({
        cluster: news.cluster.id,
        clusterName: news.cluster.name,
        time: iso(news.now),
        test: isTest(news),
        urgent: isUrgent(news),
        title: titleOf(news),
        text: textOf(news),
        problems: news.began.map(fieldsOf),
        resolved: news.ended.map(fieldsOf),
      }),
  },
  ntfy: {
    // ntfy turns a body of 4096 bytes into an attachment.
    maxBytes: 3800,
    render: (news) => ({
      headers: {
        'content-type': 'text/plain; charset=utf-8',
        title: asHeader(titleOf(news)),
        priority: isQuiet(news) ? 'low' : isTest(news) ? 'default' : 'high',
      },
      body: bodyOf(news),
    }),
  },
  slack: {
    // Discord's Slack-compatible webhook refuses over 2000 characters.
    maxBytes: 1950,
    escape: escapeForSlack,
    render: (news) =>
      asJson({
        text: textOf(news, escapeForSlack),
        mrkdwn: false,
        parse: 'none',
        unfurl_links: false,
        unfurl_media: false,
      }),
  },
  discord: {
    maxBytes: 1950,
    escape: escapeForDiscord,
    render: (news) => ({
      ...asJson({
        content: `\`${titleOf(news, escapeForDiscord)}\`\n\`\`\`\n${bodyOf(news, escapeForDiscord)}\n\`\`\``,
        allowed_mentions: { parse: [] },
        flags: discordFlags.suppressEmbeds | (isQuiet(news) ? discordFlags.suppressNotifications : 0),
      }),
      // Otherwise Discord reports no error for a message that it has not saved.
      query: { wait: 'true' },
    }),
  },
  telegram: {
    maxBytes: 3800,
    render(news, url) {
      const text = textOf(news);
      return asJson({
        chat_id: url.searchParams.get('chat_id'),
        text,
        // Outside preformatted text, Telegram makes links of host names, @names and /commands.
        entities: [{ type: 'pre', offset: 0, length: text.length }],
        link_preview_options: { is_disabled: true },
        disable_notification: isQuiet(news),
      });
    },
  },
  email: {
    maxBytes: 16_000,
    render: (news) => ({
      headers: { subject: titleOf(news), priority: isQuiet(news) ? 'low' : isTest(news) ? 'normal' : 'high' },
      body: bodyOf(news),
    }),
  },
  alertmanager: { repeats: true, maxBytes: Infinity, render: (news) => asJson(alertsOf(news)) },
};
