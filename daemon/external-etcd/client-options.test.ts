import { join } from 'node:path';
import t from 'tap';
import { writePair } from '../pki/pki.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { etcdClientOptions } from './client-options.ts';

t.test('endpoints and certificate files', async (t) => {
  const directory = t.testdir({ text: 'no PEM' });
  const [one, two] = [await createCa('one', new Date()), await createCa('two', new Date())];
  writePair(directory, 'one', one);
  writePair(directory, 'two', two);
  const read = (endpoints: string, ...files: string[]) => {
    const [etcdCafile = '', etcdCertfile = '', etcdKeyfile = ''] = files.map((file) => file && join(directory, file));
    const storeEndpoints = endpoints.split(',').filter(Boolean);
    return etcdClientOptions({ storeEndpoints, etcdCafile, etcdCertfile, etcdKeyfile });
  };
  t.equal(read(''), undefined);
  t.same(read('http://a.example/,http://[fd00::1]:80').endpoints, ['http://a.example:2379', 'http://[fd00::1]:80']);
  const refusals = [
    [['10.0.0.5:2379'], /is not a URL such as/],
    [['http://a:99999'], /is not a URL such as/],
    [['https://root:secret@a'], /"https:\/\/...@a" is not/],
    [['http://a,https://b'], /either all/],
    [['', 'one.crt'], /--etcd-cafile needs --store-endpoints with https/],
    [['http://a', 'one.crt'], /--etcd-cafile needs/],
    [['https://a', 'absent'], /--etcd-cafile: cannot read .*ENOENT/],
    [['https://a', 'text'], /--etcd-cafile: cannot read .* as PEM/],
    [['https://a', '', 'one.crt'], /both, or neither/],
    [['https://a', '', 'one.crt', 'two.key'], /is not the key of/],
  ] as const;
  for (const [args, message] of refusals) t.throws(() => read(...args), message);
  const { tls } = read('https://a', 'two.crt', 'one.crt', 'one.key');
  t.same({ ...tls }, { ca: two.cert, ...one });
  writePair(directory, 'one', two);
  t.equal(tls.cert, two.cert, 'a renewed certificate is used');
});
