import * as fc from 'fast-check';
import t from 'tap';
import { applyUpdate, emptyCluster } from '../cluster.ts';
import { columnOf, layOut } from './layout.ts';

const everything = { namespace: '', search: '', unhealthy: false };
const row = (id, rest = {}) => ({ id, health: 'healthy', status: '', detail: '', ...rest });
const itemsOf = (rows) => applyUpdate(emptyCluster, { rows }).items;
const drawn = ({ lines }) =>
  lines.map(({ heading, cards, pods }) => heading ?? [...cards, ...pods].map((item) => item?.name ?? '-').join(' '));

const shop = itemsOf([
  row('Ingress/a/in', { targets: ['Service/a/web', 'Service/a/api', 'Service/a/gone'] }),
  row('Service/a/web', { targets: ['Deployment/a/web'] }),
  row('Service/a/api', { targets: ['Deployment/a/api'] }),
  row('Deployment/a/web'),
  row('Deployment/a/api'),
  row('Pod/a/api-1', { owner: 'Deployment/a/api', node: 'north' }),
  row('Pod/a/api-2', { owner: 'Deployment/a/api', health: 'failing' }),
  row('Pod/b/bare'),
  row('Node//north'),
]);

t.test('paths read from left to right, the worst pod first', async (t) => {
  t.same(drawn(layOut(shop, everything)), ['a', 'in web web', '- api api api-2 api-1', '- gone -', 'b', '- - bare']);
});

t.test('a filter keeps the paths through what matches', async (t) => {
  const filtered = (filter) => drawn(layOut(shop, { ...everything, ...filter }));
  t.same(filtered({ search: 'service WEB' }), ['a', 'in web web']);
  t.same(filtered({ search: 'north' }), ['a', 'in api api api-1']);
  t.same(filtered({ unhealthy: true }), ['a', 'in api api api-2']);
  t.same(filtered({ namespace: 'b' }), ['b', '- - bare']);
  t.same(filtered({ search: 'nothing' }), []);
});

t.test('every card has one place and every edge two ends, in any order of arrival', async (t) => {
  const id = (kind) => fc.tuple(fc.constantFrom('a', 'b'), fc.nat(4)).map((parts) => [kind, ...parts].join('/'));
  const rowsOf = (kind, to) =>
    fc.uniqueArray(fc.tuple(id(kind), to ? fc.uniqueArray(id(to)) : fc.constant([])), { selector: ([own]) => own });
  const graphs = fc.tuple(rowsOf('HTTPRoute', 'Service'), rowsOf('Service', 'Deployment'), rowsOf('Deployment'));
  const holds = (kinds) => {
    const rows = kinds.flat().map(([own, targets]) => row(own, { targets }));
    const layout = layOut(itemsOf(rows), everything);
    const placed = layout.lines.flatMap(({ cards }) => cards.flatMap((card) => card?.id ?? [])).sort();
    return (
      String(placed) === String([...new Set(rows.flatMap((each) => [each.id, ...each.targets]))].sort()) &&
      layout.edges.length === rows.flatMap(({ targets }) => targets).length &&
      layout.edges.every(
        ({ from, to, fromLine, toLine }) =>
          fromLine.cards[columnOf(from)] === from && toLine.cards[columnOf(to)] === to,
      ) &&
      String(drawn(layout)) === String(drawn(layOut(itemsOf(rows.toReversed()), everything)))
    );
  };
  await t.resolves(fc.assert(fc.property(graphs, holds)));
});
