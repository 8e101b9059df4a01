// Asks a cluster who may do what.
import * as kinds from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { type Edit, read } from './edit.ts';
import { type Right, rightsOf, without } from './facts.ts';

type Subject = Readonly<{ kind: string; name: string; namespace?: string }>;

export interface Question {
  readonly subject: Subject;
  readonly right: Right;
  readonly namespace: string;
  /** The edit that may have changed the answer. */
  readonly edit?: Edit;
}

const usualRights: readonly Right[] = [
  ...['secrets', 'pods', 'nodes'].flatMap((resource) => ['get', 'delete'].map((verb) => ({ verb, resource }))),
  { verb: 'create', resource: 'pods', subresource: 'exec' },
  { verb: 'create', group: 'rbac.authorization.k8s.io', resource: 'rolebindings' },
  { verb: 'list', group: 'metrics.k8s.io', resource: 'pods' },
  ...['/metrics', '/version', '/apis'].map((path) => ({ verb: 'get', path })),
];
const maxRightsPerEdit = 6;

/** Returns the items that only one of the lists has. */
function differing<T>(...lists: [readonly T[], readonly T[]]): T[] {
  const [one, other] = lists.map((list) => list.map((item) => JSON.stringify(item)));
  return [...without(one, other), ...without(other, one)].map((text) => JSON.parse(text));
}

async function bindUser(client: ApiClient, name: string, role: { name: string; namespace?: string }): Promise<Subject> {
  const { namespace } = role;
  const user = { kind: 'User', name };
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: namespace ? 'Role' : 'ClusterRole', name: role.name };
  const binding = { metadata: { name, namespace }, roleRef, subjects: [user] };
  await client.create(namespace ? kinds.rolebindings : kinds.clusterrolebindings, binding, {
    fieldManager: 'kubectl-create',
  });
  return user;
}

/** Binds a user to each edited role, and to the roles for people. Returns the questions that the edits bear on, and some usual ones. */
export async function prepareQuestions(client: ApiClient, edits: readonly Edit[]): Promise<Question[]> {
  const people: Subject[] = [
    { kind: 'User', name: 'unbound-user' },
    { kind: 'ServiceAccount', namespace: 'default', name: 'default' },
  ];
  for (const name of ['view', 'edit', 'admin']) people.push(await bindUser(client, `${name}-user`, { name }));
  const questions: Question[] = people.flatMap((subject) =>
    usualRights.map((right) => ({ subject, right, namespace: 'default' })),
  );
  for (const [index, edit] of edits.entries()) {
    const { before, after, resource } = edit;
    const { namespace = 'default' } = before.metadata;
    const ask = (subjects: readonly Subject[], rights: readonly Right[]) =>
      questions.push(
        ...subjects.flatMap((subject) =>
          rights.slice(0, maxRightsPerEdit).map((right) => ({ subject, right, namespace, edit })),
        ),
      );
    if (resource.kind.endsWith('Role'))
      ask(
        [...people, await bindUser(client, `user-${index}`, before.metadata)],
        [...differing(rightsOf(before), rightsOf(after)), ...rightsOf(after).slice(0, 1)],
      );
    if (resource.kind.endsWith('Binding')) {
      const { kind, name } = before.roleRef;
      const role =
        kind === 'Role'
          ? { resource: kinds.roles, key: `${namespace}/${name}` }
          : { resource: kinds.clusterroles, key: name };
      ask(differing(before.subjects ?? [], after?.subjects ?? []), rightsOf(await read(client, role)));
    }
  }
  return questions;
}

function identityOf({ kind, name, namespace }: Subject): { user: string; groups: string[] } {
  if (kind === 'Group') return { user: 'member', groups: [name] };
  if (kind === 'User') return { user: name, groups: ['system:authenticated'] };
  return {
    user: `system:serviceaccount:${namespace}:${name}`,
    groups: ['system:authenticated', 'system:serviceaccounts'],
  };
}

export async function isAllowed(client: ApiClient, { subject, right, namespace }: Question): Promise<boolean> {
  const attributes = right.path ? { nonResourceAttributes: right } : { resourceAttributes: { ...right, namespace } };
  return (await client.review(kinds.subjectaccessreviews, { spec: { ...identityOf(subject), ...attributes } })).status
    .allowed;
}
