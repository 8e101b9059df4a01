import t from 'tap';
import { claimMetadataNote, decodeClaimMetadata, encodeClaimMetadata } from './claim-metadata.ts';

t.test("a backup keeps a claim's labels and annotations, and names those that are too long", async (t) => {
  const long = 'x'.repeat(2000);
  const annotations = { release: 'shop', 'kubectl.kubernetes.io/last-applied-configuration': long };
  const claim = { metadata: { labels: { app: 'db' }, annotations } };
  t.equal(claimMetadataNote(claim), undefined);
  annotations.notes = long;
  t.match(claimMetadataNote(claim), /lacks notes$/);
  const kept = { labels: { app: 'db' }, annotations: { release: 'shop' } };
  t.strictSame(decodeClaimMetadata(encodeClaimMetadata(claim)), kept);
});
