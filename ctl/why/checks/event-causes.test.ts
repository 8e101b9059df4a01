import t from 'tap';
import { causeDetails, type EventCause } from '../../../daemon/apimachinery/balsa/event-cause.ts';
import { localPathProvisioner } from '../../../daemon/volumes/directories/rules/volume.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';
import { checkIssuance } from './acme.ts';
import { checkClaim } from './claim.ts';

const metadata = { namespace: 'shop', name: 'web', annotations: { 'kubernetes.io/tls-acme': 'true' } };

function factsWith(reason: string, cause: EventCause | undefined) {
  const event = { metadata: causeDetails(cause), type: 'Warning', reason, related: { name: 'tls' } };
  const storageclasses = [{ metadata: { name: 'local' }, provisioner: localPathProvisioner }];
  return thoroughFacts({ storageclasses, secrets: [], persistentvolumes: [] }, { events: () => [event] });
}

t.test("the advice for a claim follows its event's cause", async (t) => {
  const claim = { kind: 'PersistentVolumeClaim', metadata, spec: { storageClassName: 'local' } };
  const adviceOn = (cause?: EventCause) => walkFrom(claim, checkClaim, factsWith('ProvisioningFailed', cause))[0].next;
  t.match(adviceOn('NoNodeSelected'), /^create the class again with volumeBindingMode/);
  t.match(adviceOn('NotOffered'), /whose provisioner is installed and offers this$/);
  t.match(adviceOn(), /check the class's parameters$/);
});

t.test("the advice for a certificate follows its event's cause", async (t) => {
  const ingress = { kind: 'Ingress', metadata };
  const adviceOn = (cause?: EventCause) => checkIssuance(ingress, 'tls', factsWith('CertificateFailed', cause)).next;
  t.match(adviceOn('NotValidated'), /^point the host's public DNS records/);
  t.match(adviceOn('TooManyOrders'), /^request no more certificates/);
  t.match(adviceOn(), /^let the servers reach the CA/);
});
