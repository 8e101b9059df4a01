// What must hold of the new cluster before an import writes anything.
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import {
  cronjobs,
  daemonsets,
  deployments,
  jobs,
  persistentvolumeclaims,
  pods,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { ControlClient, StatusResponse } from '../../../proto/generated/balsa/control/v1/control.ts';
import { call } from '../../client/call.ts';
import type { ConnectionFlags } from '../../client/connection.ts';
import { askMembers } from '../../cluster/member-status.ts';
import { retrying, type Target } from './target.ts';

const workloads = [persistentvolumeclaims, deployments, statefulsets, daemonsets, cronjobs, jobs, pods];

/** The hold stops all self-healing, so it is not for a cluster that is in use. Add-ons, such as Traefik, may be there. */
export async function requireNewCluster(target: Target): Promise<void> {
  for (const type of workloads) {
    const found = (await target.list(type)).find(({ metadata }) => metadata?.namespace !== 'kube-system');
    if (found !== undefined)
      throw new Error(
        `nothing was imported: this cluster is in use, as it has the ${type.kind} ${keyOf(found)}. An import needs a new cluster; check that balsactl reaches that one`,
      );
  }
}

/** A server that does not know the hold would run its controllers when it leads. */
export async function requireServersThatHold(client: ControlClient, flags: ConnectionFlags): Promise<void> {
  const reply = await retrying(() => call<StatusResponse>((done) => client.status({ withoutWorkloads: true }, done)));
  const answers = await askMembers(flags, reply);
  for (const { id, name } of reply.members) {
    const components = answers.get(id)?.components;
    if (components?.some((component) => component.name === 'import-hold')) continue;
    const why = components ? 'runs an older balsad: upgrade it' : 'does not answer: start or remove it';
    throw new Error(`nothing was imported: the server ${name} ${why}`);
  }
}
