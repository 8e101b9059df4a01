import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { parse } from 'yaml';
import type { Answer } from '../../../daemon/api/testing/http.ts';
import { comparable, differencesOf } from './differences.ts';
import { startEchoWebhook } from './echo-webhook.ts';
import type { Both, Pair, Request } from './pair.ts';
import { writeRecording } from './recordings.ts';

/**
 * A script in `scripts/` has a request on each line: `VERB path [name:value ...] [body in YAML]`. `name:value` is a header; `as:` and `in:`
 * impersonate a user and a group. `$name = text` names a text. `$uid`, `$rv`, `$continue` and `$token` are from the last answer that had one;
 * `$mark` is the version of the object that is named `first`.
 * A line `> text` is the request that `$each` names, with that text for `$it`.
 * A line that begins with `~` depends on what a server does a moment later, and can be sent again.
 */
export interface Step {
  readonly line: string;
  readonly isLate: boolean;
  /** The line, or what `$each` made of it. */
  readonly text: string;
}

const directory = new URL('scripts/', import.meta.url);

export const scriptNames = (): string[] =>
  readdirSync(directory)
    .filter((name) => name.endsWith('.txt'))
    .map((name) => name.slice(0, -4));

const patchTypes: Readonly<Record<string, string>> = {
  MERGE: 'merge-patch+json',
  PATCH: 'strategic-merge-patch+json',
  JSON: 'json-patch+json',
  APPLY: 'apply-patch+yaml',
};
const headerNames: Readonly<Record<string, string>> = { as: 'impersonate-user', in: 'impersonate-group' };

/** One server's way through a script. */
export class Script {
  readonly steps: Step[] = [];
  readonly #texts: Record<string, string>;

  constructor(name: string, texts: Readonly<Record<string, string>>) {
    this.#texts = { ...texts, ns: `namespaces/${name}`, table: 'accept:application/json;as=Table;g=meta.k8s.io;v=v1' };
    const lines = [
      `POST /api/v1/namespaces {metadata: {name: ${name}}}`,
      'POST /api/v1/$ns/serviceaccounts {metadata: {name: default}, automountServiceAccountToken: false}',
      ...readFileSync(new URL(`${name}.txt`, directory), 'utf8').split('\n'),
    ];
    for (const line of lines.filter((one) => /^[^#]/.test(one))) {
      const [, variable, text] = /^\$(\w+) = (.*)/.exec(line) ?? [];
      if (variable !== undefined) this.#texts[variable] = text!;
      else this.steps.push(this.#stepOf(line));
    }
  }

  #stepOf(written: string): Step {
    const line = written.replace(/^~/, '');
    const text = line.startsWith('> ') ? this.#texts['each']!.replace(/\$it\b/g, () => line.slice(2)) : line;
    return { line, isLate: written !== line, text };
  }

  #expanded(text: string): string {
    return text.replace(/\$(\w+)/g, (whole, name: string) =>
      name in this.#texts ? this.#expanded(this.#texts[name]!) : whole,
    );
  }

  request({ text }: Step): Request {
    const [, verb = '', path = '', options = '', body] = /^(\w+) (\S+)((?: [\w-]+:\S*)*)(?: (.*))?$/.exec(
      this.#expanded(text),
    )!;
    const headers: Record<string, string> =
      verb in patchTypes ? { 'content-type': `application/${patchTypes[verb]}` } : {};
    for (const [, name, value] of options.matchAll(/ ([\w-]+):(\S*)/g)) headers[headerNames[name!] ?? name!] = value!;
    return {
      method: verb in patchTypes ? 'PATCH' : verb,
      path,
      headers,
      body: body === undefined ? undefined : parse(body),
    };
  }

  remember({ body }: Answer): void {
    const { name: object, uid, resourceVersion: rv, continue: more } = body?.metadata ?? {};
    for (const [name, text] of Object.entries({
      uid,
      rv,
      mark: object === 'first' && rv,
      continue: more,
      token: body?.status?.token,
    }))
      if (text) this.#texts[name] = text;
  }
}

/** The original reads policies anew once a second. */
const momentMs = 1300;

/** Both servers' answers to a line of a script. */
export interface Played {
  readonly script: string;
  readonly line: string;
  readonly answers: Both<Answer>;
}

export async function playScripts(pair: Pair, only: RegExp): Promise<Played[]> {
  const webhook = await startEchoWebhook(pair.balsa);
  const played: Played[] = [];
  for (const script of scriptNames().filter((one) => only.test(one))) {
    const sides = [new Script(script, webhook.texts), new Script(script, webhook.texts)] as const;
    for (const step of sides[0].steps) {
      await delay(step.isLate ? momentMs : 10);
      const answers = await pair.send((side) => sides[side].request(step));
      for (const side of [0, 1] as const) sides[side].remember(answers[side]);
      played.push({ script, line: step.line, answers });
    }
  }
  webhook.stop();
  return played;
}

export async function compareScripts(pair: Pair, only: RegExp): Promise<void> {
  const played = await playScripts(pair, only);
  for (const { script, line, answers } of played)
    pair.report.add(`${script}: ${line}`, differencesOf(comparable(answers[0]), comparable(answers[1])));
  for (const name of new Set(played.map(({ script }) => script))) {
    const own = played.filter(({ script }) => script === name);
    writeRecording(
      name,
      own.map(({ line, answers }) => [line, comparable(answers[1])]),
    );
  }
}
