import t from 'tap';
import { nodeComponents } from './components.ts';
import { exitTimeouts } from './exit-timeouts.ts';
import { leaderAgentComponents } from './leader-components.ts';

t.test('no row that stops before the controllers can hold them up, and the store is never left behind', async (t) => {
  const timeoutOf = exitTimeouts();
  const rows = Object.keys(nodeComponents).filter((row) => !(row in leaderAgentComponents));
  t.strictSame(
    rows.filter((row) => timeoutOf(row) !== undefined),
    rows.slice(rows.indexOf('leadership') + 1),
  );
});
