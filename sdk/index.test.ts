import t from 'tap';
import { eventsGroupevents, eventsV1 } from './index.ts';

t.test('the descriptor of events.k8s.io keeps its released name', async (t) => {
  t.match(eventsV1, { group: 'events.k8s.io', resource: 'events' });
  t.equal(eventsGroupevents, eventsV1);
});
