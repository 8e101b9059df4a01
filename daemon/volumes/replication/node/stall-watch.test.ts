import t from 'tap';
import { parseStatus } from './drbd/status.ts';
import { StallWatch } from './stall-watch.ts';

/** Looks at a primary for two minutes. `counters` gives its line of /proc/drbd at each second. */
function isStalled(counters: (second: number) => string, flags = 'r-----'): boolean {
  let second = 0;
  const watch = new StallWatch(() => second * 1000);
  for (; second < 120; second += 2) {
    const text = `7: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   ${flags}\n ns:0 dr:0 ${counters(second)}`;
    watch.observe(parseStatus(text, 7));
  }
  return watch.isStalled;
}

t.test('a request that never completes is a stall', async (t) => {
  t.ok(isStalled(() => 'dw:8 lo:1 pe:0 ap:1'));
  t.ok(
    isStalled((second) => `dw:${second} lo:2 pe:0 ap:3`),
    'also while other requests complete',
  );
});

t.test('an idle, a busy and a suspended volume are not stalled', async (t) => {
  t.notOk(isStalled(() => 'dw:8 lo:0 pe:0 ap:0'));
  t.notOk(isStalled((second) => `dw:${second} lo:9 pe:9 ap:9`));
  t.notOk(isStalled(() => 'dw:8 lo:0 pe:0 ap:1', 's-----'));
});
