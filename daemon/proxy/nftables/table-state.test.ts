import assert from 'node:assert';
import * as fc from 'fast-check';
import t from 'tap';
import { Layout } from './layout.ts';
import { TableState } from './table-state.ts';

const some = (...values) => fc.subarray(values);
const endpoints = some(...[1, 2, 3].map((n) => ({ ip: `10.42.0.${n}`, port: 80, local: n < 3 })));
const rule = fc.record({
  key: fc.constantFrom('a', 'b', 'c'),
  protocol: fc.constant('TCP'),
  clusterIp: fc.constantFrom('10.43.0.1', '10.43.0.2'),
  port: fc.constantFrom(80, 81),
  externalIps: some('10.43.0.1', '192.0.2.1'),
  loadBalancerIps: some('192.0.2.1'),
  nodePort: fc.constantFrom(0, 30000),
  sourceRanges: some('192.0.2.0/24'),
  affinitySeconds: fc.constantFrom(0, 60),
  internalLocal: fc.boolean(),
  externalLocal: fc.boolean(),
  clusterEndpoints: endpoints,
  localEndpoints: endpoints,
});

/** Commits the state's change to the elements of a table. */
function commit(state, table) {
  for (const { operation, set, keys, keyLength, data, dataLength, verdict } of state.takeChange().operations) {
    for (let index = 0; index < (keys?.length ?? 0) / keyLength; index++) {
      const name = `${set} ${keys.toString('hex', index * keyLength, (index + 1) * keyLength)}`;
      assert.equal(table.has(name), operation === 'deleteElements', `${operation} ${name}`);
      if (!table.delete(name))
        table.set(name, verdict ?? data?.toString('hex', index * dataLength, (index + 1) * dataLength));
    }
  }
  return table;
}

t.test('after rules have competed for addresses, the table is that of the last one alone', async (t) => {
  const layout = new Layout('ip', undefined);
  for (const changes of await fc.sample(fc.array(rule, { minLength: 2 }), { numRuns: 50 })) {
    const [state, fresh] = [new TableState(layout, []), new TableState(layout, [])];
    const [rules, table] = [new Map(), new Map()];
    for (const changed of changes) {
      if (rules.has(changed.key)) state.remove(rules.get(changed.key));
      rules.set(changed.key, changed);
      state.add(changed);
      state.retryConflicts();
      commit(state, table);
    }
    const [last, ...others] = rules.values();
    for (const other of others) state.remove(other);
    state.retryConflicts();
    fresh.add(last);
    t.strictSame(commit(state, table), commit(fresh, new Map()));
  }
});
