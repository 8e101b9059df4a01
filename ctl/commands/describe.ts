import type { Command } from 'commander';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Event } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import { isNotFound } from '../client/errors.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import { describeObject, withoutSecrets } from '../objects/describe.ts';
import { inOrder } from '../objects/event-rows.ts';
import { get, list, type ObjectReference } from '../objects/objects.ts';
import { forEachTarget, parseTargets } from '../objects/targets.ts';
import { type OutputFlags, outputOption, serialize } from '../output/output.ts';
import { withKubectlHint } from './kubectl-forms.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface DescribeFlags extends OutputFlags {
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
  readonly selector?: string;
}

function eventsOf(client: ControlClient, object: KubernetesObject): Promise<readonly Event[]> {
  const { kind, metadata } = object;
  // The events of a Node, or of another cluster-scoped object, can be in any namespace.
  return apiOf(client).items(resources.events, {
    namespace: metadata?.namespace,
    fieldSelector: `involvedObject.kind=${kind},involvedObject.name=${metadata?.name}`,
  });
}

/** kubectl also takes the beginning of a name, where scripts of balsactl rely on "not found". */
async function getExactly(program: Command, client: ControlClient, wanted: ObjectReference): Promise<KubernetesObject> {
  try {
    return await get<KubernetesObject>(client, wanted);
  } catch (error) {
    if (!isNotFound(error)) throw error;
    const others = await list(client, { ...wanted, name: '' }).catch(() => Promise.reject(error));
    if (others.some(({ metadata }) => metadata?.name?.startsWith(wanted.name)))
      process.stderr.write(
        `${withKubectlHint(program, `Only kubectl describes all names that begin with ${wanted.name}`)}\n`,
      );
    throw error;
  }
}

/** `balsactl describe <resource>/<name>`: objects and what happened to them. */
export function addDescribe(program: Command): void {
  program
    .command('describe <resource> [names...]')
    .description('show the details of objects, with their events (kubectl describe has another layout)')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'objects in all namespaces')
    .option('-l, --selector <labels>', 'only objects with these labels')
    .addOption(outputOption())
    .action((resource: string, names: readonly string[], flags: DescribeFlags) =>
      withServer(program, async (client) => {
        const where = {
          namespace: flags.namespace ?? '',
          allNamespaces: flags.allNamespaces ?? false,
          labelSelector: flags.selector ?? '',
        };
        const described: { object: KubernetesObject; events: readonly Event[] }[] = [];
        const { hasFailed } = await forEachTarget(parseTargets([resource, ...names]), async (target) => {
          const found =
            target.name === ''
              ? await list<KubernetesObject>(client, { ...where, resource: target.resource })
              : [await getExactly(program, client, { ...where, ...target })];
          for (const object of found) described.push({ object, events: await eventsOf(client, object) });
        });
        if (flags.output)
          return void process.stdout.write(
            serialize(
              flags,
              described.map(({ object, events }) => ({ object: withoutSecrets(object), events: inOrder(events) })),
            ),
          );
        if (described.length === 0 && !hasFailed) process.stderr.write('No resources found\n');
        const texts = described.map(({ object, events }) => describeObject(object, events, serverTime()));
        process.stdout.write(texts.join('\n\n'));
      }),
    );
}
