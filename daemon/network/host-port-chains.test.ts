import t from 'tap';
import { parseSavedTable } from '../netlink/iptables/saved-table.ts';
import { removalLines } from './host-port-chains.ts';

const unused = `:OUTPUT ACCEPT
:OTHER -
:CNI-HOSTPORT-DNAT -
:CNI-HOSTPORT-SETMARK -
-A OUTPUT -j OTHER
-A OUTPUT -j CNI-HOSTPORT-DNAT
-A CNI-HOSTPORT-SETMARK -j MARK --set-xmark 0x2000/0x2000
`;
const linesWith = (rule: string) => removalLines(parseSavedTable(unused + rule));

t.same(linesWith(''), [
  '-D OUTPUT -j CNI-HOSTPORT-DNAT',
  '-D CNI-HOSTPORT-SETMARK -j MARK --set-xmark 0x2000/0x2000',
  '-X CNI-HOSTPORT-DNAT',
  '-X CNI-HOSTPORT-SETMARK',
]);
t.same(linesWith('-A CNI-HOSTPORT-DNAT -p tcp -j OTHER'), [], "another runtime's container has a port");
t.same(linesWith('-A OTHER -j CNI-HOSTPORT-SETMARK'), [], 'another chain jumps to one');
