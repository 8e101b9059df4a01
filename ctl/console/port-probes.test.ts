import { setImmediate as settled } from 'node:timers/promises';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { PortProbes } from './port-probes.ts';

const restarted = (restartCount) => pod('a', {}, { uid: 'a' }, { containerStatuses: [{ restartCount }] });

t.test('a closed port is soon tried again, and an open one once more and after a restart', async (t) => {
  const tried = [];
  const probes = new PortProbes(async (_, port) => {
    tried.push(port);
    if (port === 3) throw new Error('forbidden');
    return port === 1;
  });
  const survey = async (now, of = restarted(0)) => {
    const accepts = probes.forSurvey(now);
    const known = [1, 1, 2, 3].map((port) => accepts(of, port));
    await settled();
    return [known.join(), tried.splice(0)];
  };
  t.same(await survey(0), [',,,', [1, 2, 3]]);
  t.same(await survey(1000), ['true,true,false,', []]);
  t.same(await survey(6000), ['true,true,false,', [2]]);
  t.same(await survey(20_000), ['true,true,false,', [1, 2]]);
  t.same(await survey(40_000), ['true,true,false,', [2]]);
  t.same(await survey(41_000, restarted(1)), [',,,', [1, 2, 3]]);
});
