import t from 'tap';
import { restored } from './cluster-fields.ts';

const volumeWith = (annotations: Record<string, string>) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: 'pvc-1', annotations },
  spec: {},
});

t.test("an undo leaves a replicated volume's record and reports as they are", async (t) => {
  const old = volumeWith({ note: 'old', 'balsa.io/replication': 'old', 'balsa.io/copy-aaaaaaaa': 'old' });
  const ofCopies = { 'balsa.io/replication': 'new', 'balsa.io/copy-bbbbbbbb': 'new' };
  const { metadata } = restored({ hasPlainStatus: false }, old, volumeWith({ note: 'new', ...ofCopies }));
  t.same(metadata.annotations, { note: 'old', ...ofCopies });
});
