import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import t from 'tap';
import { countTurns } from '../testing/count-turns.ts';
import { expositionText } from './exposition.ts';

t.test("the text is prom-client's, and others are served while it is written", async (t) => {
  const registry = new Registry();
  const registers = [registry];
  const counter = new Counter({ name: 'a_total', help: 'A \\ "b"\nc', labelNames: ['path', 'code'], registers });
  for (let code = 0; code < 200; code++) counter.inc({ path: 'C:\\"x"\n', code }, 0.5);
  new Gauge({ name: 'limit', help: 'Limit.', registers }).set(Infinity);
  new Gauge({ name: 'unset', help: 'Unset.', labelNames: ['of'], registers });
  new Histogram({ name: 'seconds', help: 'Seconds.', labelNames: ['verb'], registers }).observe({ verb: 'GET' }, 1);
  const [text, turns] = await countTurns(() => expositionText(registry));
  t.equal(text, await registry.metrics());
  t.ok(turns > 10, `${turns} turns`);
});
