import t from 'tap';
import { context, create, created, rowOf, update } from '../testing/rules.ts';

t.test('a range of service addresses may get a second IP family, and change in nothing else', async (t) => {
  const ranges = (...cidrs: string[]) => ({ spec: { cidrs } });
  const change = (from: string[], to: string[]) => update('servicecidrs', ranges(...from), ranges(...to));
  const [v4, other, v6] = ['10.96.0.0/16', '10.97.0.0/16', 'fd00::/112'];
  const immutable = 'field is immutable';
  const oneForEach = 'may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64';
  t.same(change([v4], [v4, v6]), []);
  t.same(change([v4], [other]), [`spec.cidrs[0]: Invalid value: "${other}": ${immutable}`]);
  t.same(change([v4], [other, v6]), [`spec.cidrs[0]: Invalid value: "${other}": ${immutable}`]);
  t.same(change([v4], [v4, other]), [`spec.cidrs: Invalid value: ["${v4}","${other}"]: ${oneForEach}`]);
  t.same(change([v4, v6], [v4]), [`spec.cidrs: Invalid value: ["${v4}"]: ${immutable}`]);
  t.same(create('servicecidrs', ranges(v4, other)), [`spec.cidrs: Invalid value: ["${v4}","${other}"]: ${oneForEach}`]);
});

t.test("a node's ranges stay, but the cluster's own controller may add one of a second IP family", async (t) => {
  const node = (...podCIDRs: string[]) => created('nodes', { spec: { podCIDR: podCIDRs[0], podCIDRs } });
  const before = node('10.244.1.0/24');
  const refusals = (podCIDRs: string[], name: string) =>
    rowOf('nodes').validateUpdate!(node(...podCIDRs), before, { ...context, identity: { name, groups: [] } }).length;
  const controller = 'system:serviceaccount:kube-system:node-controller';
  const both = ['10.244.1.0/24', 'fd00::/64'];
  t.equal(refusals(both, controller), 0);
  t.equal(refusals(both, 'kubernetes-admin'), 1);
  t.equal(refusals(['10.244.2.0/24', 'fd00::/64'], controller), 1);
});
