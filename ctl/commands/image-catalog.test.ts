import t from 'tap';
import { mayStillBeImported } from './image-catalog.ts';

function askNodes(...names: string[]): Promise<boolean> {
  const chunk = Buffer.from(JSON.stringify({ items: names.map((name) => ({ metadata: { name } })) }));
  const control = { raw: () => [{ chunk }] };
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
