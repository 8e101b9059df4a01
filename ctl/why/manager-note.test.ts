import t from 'tap';
import type { Cause } from './explanation.ts';
import { withManagerNote } from './manager-note.ts';
import { patchCommand } from './remedies.ts';
import { editCommand } from './words.ts';

const labels = { 'kustomize.toolkit.fluxcd.io/name': 'apps', 'kustomize.toolkit.fluxcd.io/namespace': 'flux-system' };
const named = (name: string) => ({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name, namespace: 'shop' } });
const edit = editCommand(named('web'));

function notesFor(command: Cause['command'], metadata: object) {
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web', ...metadata } };
  return withManagerNote({ command } as Cause, deployment).evidence;
}

t.test('advice to change an object names who would take the change back', async (t) => {
  t.match(notesFor(edit, { labels }), [/^Flux's Kustomization flux-system\/apps .* in Git/]);
  t.match(notesFor(patchCommand(named('web'), { spec: { replicas: 1 } }), { labels }), [/in Git/]);
  t.match(notesFor(edit, { annotations: { 'meta.helm.sh/release-name': 'shop' } }), [/^Helm release shop manages it/]);
});

t.test('other advice gets no such note', async (t) => {
  t.equal(notesFor(edit, {}), undefined);
  t.equal(notesFor('balsactl logs deployment/web -n shop', { labels }), undefined);
  t.equal(notesFor(editCommand(named('db')), { labels }), undefined);
});
