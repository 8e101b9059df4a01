import type { Command } from 'commander';
import { withServer } from '../client/connection.ts';
import { roleOf } from '../cluster/member-status.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize, tell } from '../output/output.ts';

type Change = 'removeMember' | 'promoteMember' | 'demoteMember' | 'transferLeader';

/** `balsactl member list | remove | promote | demote`, and `balsactl leader transfer`. */
export function addMember(program: Command): void {
  const addChange = (group: Command, verb: string, call: Change, done: string): Command =>
    group
      .command(`${verb} <member>`)
      .addOption(outputOption())
      .action(async (member: string, flags: OutputFlags) => {
        const { member: changed } = await withServer(program, (client) => client[call]({ member }));
        tell(flags, `member ${changed?.name || '-'} (${changed?.id.toString(16)}) ${done}`, { ...changed });
      });

  const member = program
    .command('member')
    .description("manage the members: the servers that each store a copy of the cluster's data");
  member
    .command('list')
    .description('list the members of the store')
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      const reply = await withServer(program, (client) => client.status({}));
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
  addChange(member, 'remove', 'removeMember', 'removed').description(
    'remove a member from the store, by name or id; its Node object stays',
  );
  addChange(member, 'promote', 'promoteMember', 'votes').description(
    'give a vote to a server that has none (a learner), once it has all the data',
  );
  addChange(member, 'demote', 'demoteMember', 'does not vote any more').description(
    "take away a server's vote: it keeps serving, but does not count toward the quorum",
  );

  const leader = program
    .command('leader')
    .description('choose the leader: the server that runs the scheduler and the controllers');
  addChange(leader, 'transfer', 'transferLeader', 'leads').description(
    'transfer leadership to another server that votes',
  );
}
