import type { Command } from 'commander';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { roleOf } from '../cluster/member-status.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize, tell } from '../output/output.ts';

type Member = StatusResponse['members'][number];
type Change = 'removeMember' | 'promoteMember' | 'demoteMember' | 'transferLeader';

/** `balsactl member list | remove | promote | demote`, and `balsactl leader transfer`. */
export function addMember(program: Command): void {
  const connected = () => connect(program.opts<ConnectionFlags>());
  const change = async (call: Change, member: string): Promise<Member | undefined> => {
    using client = connected();
    const reply = await client[call]({ member });
    return reply.member;
  };
  const changeAndTell = async (call: Change, name: string, done: string, flags: OutputFlags): Promise<void> => {
    const changed = await change(call, name);
    tell(flags, `member ${changed?.name || '-'} (${changed?.id.toString(16)}) ${done}`, { ...changed });
  };

  const member = program
    .command('member')
    .description("manage the members: the servers that each store a copy of the cluster's data");
  member
    .command('list')
    .description('list the members of the store')
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      using client = connected();
      const reply = await client.status({});
      if (reply.store?.isExternal === true)
        throw new Error(
          'this cluster is stored in an external etcd: etcdctl member list shows its members, and balsactl status the servers',
        );
      if (flags.output) return void process.stdout.write(serialize(flags, reply.members));
      const rows = reply.members.map((each) => [
        each.name || '-',
        each.id.toString(16),
        roleOf(each),
        each.peerUrls.join(','),
        each.clientUrls.join(','),
      ]);
      process.stdout.write(formatColumns(['name', 'id', 'role', 'peer', 'client'], rows));
    });
  member
    .command('remove <member>')
    .description('remove a member from the store, by name or id; its Node object stays')
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags) => changeAndTell('removeMember', name, 'removed', flags));
  member
    .command('promote <member>')
    .description('give a vote to a server that has none (a learner), once it has all the data')
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags) => changeAndTell('promoteMember', name, 'votes', flags));
  member
    .command('demote <member>')
    .description("take away a server's vote: it keeps serving, but does not count toward the quorum")
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags) => changeAndTell('demoteMember', name, 'does not vote any more', flags));
  program
    .command('leader')
    .description('choose the leader: the server that runs the scheduler and the controllers')
    .command('transfer <member>')
    .description('transfer leadership to another server that votes')
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags) => changeAndTell('transferLeader', name, 'leads', flags));
}
