import t from 'tap';
import { listingControl } from '../client/testing/listing-control.ts';
import { mayStillBeImported } from './image-catalog.ts';

function askNodes(...names: string[]): Promise<boolean> {
  const control = listingControl({ nodes: names.map((name) => ({ metadata: { name } })) });
  const client = {
    async list({ node }) {
      if (node === 'down') throw new Error('no answer');
      return { images: [{ name: 'docker.io/library/app:1', imported: node === 'imported' }] };
    },
  };
  return mayStillBeImported(control, client, 'app:1');
}

t.test('an import is over when all nodes answer that they lack it', async (t) => {
  t.equal(await askNodes('pulled'), false);
  t.equal(await askNodes('pulled', 'imported'), true);
  t.equal(await askNodes('pulled', 'down'), true);
});
