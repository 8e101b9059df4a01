import t from 'tap';
import { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { readJudgement, serversOf } from './servers.ts';

const answering = (reply: object) => ({ status: async () => reply }) as never;

t.test("the overview has status's problems and warnings, apart from those that it finds itself", async (t) => {
  const problem = (id: string, rule: string, level: string) => ({
    id,
    rule,
    level,
    object: { kind: 'Pod', name: id },
    summary: id,
    cause: 'why',
  });
  const problems = [
    problem('expired', 'ingress-certificates', 'down'),
    problem('silenced', 'ingress-certificates', 'down'),
    problem('filling', 'volume-space', 'will-break'),
    problem('crashing', 'pods', 'down'),
  ];
  const components = [{ name: 'kubelet', state: 'running', kind: 'DiskFilling', cause: 'why', message: 'why' }];
  const { nodes } = StatusResponse.create({
    nodes: [{ name: 'a', ready: true, componentReport: { total: 1, components } }],
  });
  const judgement = await readJudgement(answering({ judgement: JSON.stringify({ problems, unseen: [] }), nodes }));
  const reply = StatusResponse.create({ silences: [{ id: 'silenced', coversDown: true }] });
  const { faults, warnings, silenced } = serversOf(reply, new Map(), judgement);
  t.strictSame([faults, warnings], [['expired: why'], ['filling: why', 'A disk of node a is filling up: why']]);
  t.strictSame(silenced, [{ summary: 'silenced', level: 'down', object: 'pod/silenced' }]);
  t.equal(await readJudgement(answering({})), undefined, 'an earlier server');
});
