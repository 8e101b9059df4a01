// An administrator runs what `why` offers, so what a namespace's user has written must not choose more than that user may do.
import t from 'tap';
import { checkExternalName } from './checks/external-name.ts';
import { checkFinalizers } from './checks/finalizers.ts';
import { checkCandidates } from './checks/volume.ts';
import { conclude } from './conclusion.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { commandFor } from './words.ts';

const metadata = { namespace: 'team', name: 'data' };

t.test("no command gives a claim another namespace's retained volume", async (t) => {
  const claim = { metadata, spec: { volumeName: 'kept' } };
  const commandWith = (namespace: string) => {
    const spec = { persistentVolumeReclaimPolicy: 'Retain', claimRef: { namespace, name: 'db', uid: 'gone' } };
    const volume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'kept' }, spec };
    const facts = thoroughFacts({ persistentvolumes: [{ ...volume, status: { phase: 'Released' } }] });
    return checkCandidates(claim, { facts }).command?.line;
  };
  t.match(commandWith('team'), /^kubectl patch persistentvolume.kept/);
  t.equal(commandWith('bank'), undefined);
});

t.test('no command makes a pod or a node the endpoint of an ExternalName Service', async (t) => {
  const addresses = [{ type: 'InternalIP', address: '192.0.2.1' }];
  const facts = thoroughFacts({
    nodes: [{ metadata: { name: 'a' }, spec: { podCIDRs: ['10.42.0.0/24'] }, status: { addresses } }],
  });
  const commandWith = (externalName: string) => {
    const service = { apiVersion: 'v1', kind: 'Service', metadata, spec: { type: 'ExternalName', externalName } };
    return checkExternalName(service, { facts }).command?.line;
  };
  t.match(commandWith('192.0.2.7'), /EndpointSlice/);
  t.equal(commandWith('192.0.2.1'), undefined);
  t.equal(commandWith('10.42.0.9'), undefined);
});

t.test('no command removes the finalizer that keeps the pods and claims of a deleted owner', async (t) => {
  const deleted = { ...metadata, deletionTimestamp: '2020-01-01T00:00:00Z', finalizers: ['orphan', 'example.com/own'] };
  const set = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: deleted };
  const [orphan, foreign] = checkFinalizers(set, { facts: thoroughFacts({}) });
  t.equal(orphan.command, 'balsactl status');
  t.match(foreign.command.line, /^kubectl patch/);
});

t.test('a long step is not cut inside a quoted word', async (t) => {
  const name = `${'a'.repeat(300)}'${'b'.repeat(200)}'; touch x; '`;
  const next = `create it, as in ${commandFor({ metadata }, 'kubectl create secret generic', name)}`;
  const cause = { id: 'MissingSecret', level: 'down', summary: '', evidence: [], objects: [], path: [], next };
  const found = { object: metadata, state: '', causes: [cause], checked: [], notChecked: [] };
  const { causes } = conclude(found, cause, false);
  t.equal(causes[0].next, 'create it, as in kubectl create secret generic ...');
});
