import assert from 'node:assert/strict';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually, eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import { timeoutMs } from '../source/cluster.ts';

const writeIntervalMs = 500;

export const download = (url: string): Promise<string> =>
  new Promise((resolve, reject) => {
    get(url, { agent: false, signal: AbortSignal.timeout(2000) }, (response) => resolve(text(response))).on(
      'error',
      reject,
    );
  });

/** A pod's command that appends each query of /cgi-bin/add to /data/rows. */
export const ledgerCommand = [
  'sh',
  '-ec',
  `mkdir -p /www/cgi-bin; ln -sf /data/rows /www/rows
cat >/www/cgi-bin/add <<'END'
#!/bin/sh
echo $QUERY_STRING >>/data/rows && printf '\\r\\nstored\\n'
END
chmod +x /www/cgi-bin/add
exec httpd -f -p 8080 -h /www`,
];

/** The client of such a pod. */
export class Ledger {
  readonly node: string;
  readonly #url: string;
  readonly #acknowledged: { row: string; at: number }[] = [];

  constructor(node: string, url: string) {
    this.node = node;
    this.#url = url;
  }

  async write(signal: AbortSignal): Promise<void> {
    for (let row = 0; !signal.aborted; row++) {
      const [answer] = await Promise.allSettled([download(`${this.#url}/cgi-bin/add?${row}`), delay(writeIntervalMs)]);
      if (answer.value === 'stored\n') this.#acknowledged.push({ row: `${row}`, at: performance.now() });
    }
  }

  async untilWritten(): Promise<void> {
    const { length } = this.#acknowledged;
    await eventually(`the volume on ${this.node} takes a write`, () => this.#acknowledged.length > length, timeoutMs);
  }

  /** The longest pause between two writes, and how many came before it. */
  get downtime(): { seconds: number; rowsBefore: number } {
    const pauses = this.#acknowledged.map(({ at }, index, all) => at - (all[index - 1]?.at ?? at));
    const longest = Math.max(...pauses);
    return { seconds: longest / 1000, rowsBefore: pauses.indexOf(longest) };
  }

  /** The volume has the first `count` acknowledged rows. Default: all. */
  async assertHasRows(count?: number): Promise<void> {
    const wanted = this.#acknowledged.slice(0, count);
    const rows = (
      await eventuallySucceeds(`the ledger on ${this.node} answers`, () => download(`${this.#url}/rows`), timeoutMs)
    ).split('\n');
    assert.equal(wanted.filter(({ row }) => !rows.includes(row)).length, 0, `rows are lost on ${this.node}`);
  }
}
