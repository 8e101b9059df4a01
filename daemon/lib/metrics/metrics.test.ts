import t from 'tap';
import { apiMetricsText, includeInApiMetrics } from './metrics.ts';

t.test("a component's metrics are shown while it runs, also when those of another fail", async (t) => {
  t.teardown(includeInApiMetrics(() => Promise.reject(new Error('two\nlines'))));
  const exclude = includeInApiMetrics(async () => 'queries_total 1\n');
  t.equal((await apiMetricsText()).trim(), '# Some metrics are missing: "two\\nlines"\nqueries_total 1');
  exclude();
  t.notMatch(await apiMetricsText(), /queries_total/);
});
