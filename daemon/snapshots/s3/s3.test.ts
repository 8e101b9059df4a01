import { createServer } from 'node:http';
import { join } from 'node:path';
import { inspect } from 'node:util';
import t from 'tap';
import { configFromArguments } from '../../config/config.ts';
import { clusterOptionsOf } from '../../config/restored-options.ts';
import { s3BucketUrl } from '../../config/s3-options.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { Bucket } from './bucket.ts';
import { readCredentials } from './credentials.ts';
import { onDemandObjectName, scheduledObjectName } from './object-names.ts';
import { surplusObjects } from './retention.ts';

const directory = t.testdir({
  plain: 'AWS_ACCESS_KEY_ID=the-id\r\nAWS_SECRET_ACCESS_KEY="the=secret"\r\n',
  profiles: '[other]\naws_access_key_id = x\n# note\n[default]\naws_access_key_id = a\naws_secret_access_key = b\n',
  bare: 'the-secret\n',
  session: 'aws_access_key_id = a\naws_secret_access_key = b\naws_session_token = c\n',
  content: 'what is uploaded',
  'k3s.yaml': 'etcd-s3: true\netcd-s3-bucket: b\netcd-s3-access-key: of-k3s\netcd-s3-secret-key: secret\n',
});
const configWith = (...flags: string[]) =>
  configFromArguments([`--data-dir=${directory}`, '--node-name=n1', '--node-ip=192.0.2.1', ...flags]);
const configAt = (endpoint: string, ...flags: string[]) =>
  configWith(
    `--etcd-s3-endpoint=${endpoint}`,
    '--etcd-s3-bucket=b',
    `--etcd-s3-credentials-file=${join(directory, 'plain')}`,
    ...flags,
  );

t.test('options', async (t) => {
  t.equal(s3BucketUrl(configAt('s3.example:9000')).href, 'https://s3.example:9000/b');
  t.equal(s3BucketUrl(configAt('http://s3.example/base/')).href, 'http://s3.example/base/b');
  t.equal(s3BucketUrl(configAt('s3.amazonaws.com')).href, 'https://b.s3.amazonaws.com/');
  t.throws(() => configWith('--etcd-s3-bucket=b'), /needs --etcd-s3-endpoint and --etcd-s3-credentials-file$/);
  t.throws(() => configAt('https://id:password@s3.example'), /^--etcd-s3-endpoint: credentials belong in [^:]*$/);
  t.throws(() => configAt('s3://b'), /expected host/);
  t.throws(() => configAt('192.0.2.9', '--etcd-s3-bucket-lookup-type=dns'), /must be a host name/);
  t.throws(() => configAt('s3.example', '--etcd-s3-folder=a/../../c'), /not allowed/);
  t.throws(() => configAt('s3.example', '--store-endpoints=https://etcd.example:2379'), /takes no snapshots/);
  t.same(clusterOptionsOf(configAt('s3.example')), {}, 'a snapshot holds none of them');
});

t.test('credentials', async (t) => {
  const read = (name: string) => readCredentials(join(directory, name));
  t.same(read('plain'), { accessKeyId: 'the-id', secretAccessKey: 'the=secret' });
  t.same(read('profiles'), { accessKeyId: 'a', secretAccessKey: 'b' });
  t.throws(() => read('bare'), /bare:1: expected name = value$/);
  t.throws(() => read('session'), /aws_session_token is not supported/);
});

t.test("retention counts and deletes only the owner's scheduled snapshots", async (t) => {
  const day = (number: number) => new Date(Date.UTC(2026, 0, number));
  const owner = { clusterId: '1', schedule: 'uid', server: 'n1' };
  const name = (on: number, other = {}) => scheduledObjectName({ ...owner, ...other }, day(on));
  const foreign = [
    ...[{ clusterId: '2' }, { schedule: 'other' }, { server: 'n2' }].map((other) => name(1, other)),
    onDemandObjectName('', 'n1', day(1)),
    `${name(1)}.copy`,
  ];
  const object = (name: string, size = 4128) => ({ name, size, modifiedAt: day(1) });
  // The 20th is from before the clock was set back.
  const listing = [
    ...[...foreign, ...[2, 3, 5, 20].map((on) => name(on))].map((each) => object(each)),
    object(name(4), 4096),
  ];
  const surplus = (keep: number, verified = name(5)) => surplusObjects(listing, { owner, keep, verified, now: day(6) });
  t.same(surplus(2), [name(2), name(4), name(20)]);
  t.same(surplus(1), [name(2), name(3), name(4), name(20)]);
  t.same(surplus(0), []);
  t.same(surplus(1, name(6)), [], 'nothing goes while the listing lacks the new one');
  for (const wanted of [name(1), '../x', 'a b']) t.throws(() => onDemandObjectName(wanted, 'n1', day(1)), /a name has/);
});

t.test('a server that misbehaves', async (t) => {
  const requests: string[] = [];
  let signature = '';
  let answer = (_request, _response): unknown => undefined;
  const server = createServer((request, response) => {
    requests.push(request.method ?? '');
    signature = request.headers.authorization ?? '';
    request.resume().on('end', () => answer(request, response));
  });
  t.teardown(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const bucket = new Bucket(configAt(endpoint, '--etcd-s3-region=eu-west-9'));

  await t.rejects(new Bucket(configAt(endpoint, '--etcd-s3-timeout=50ms')).list(), /no progress for 0.05 s/);

  answer = ({ headers }, response) =>
    response
      .writeHead(403, { 'content-type': 'text/xml; charset=utf-8' })
      .end(`<Error><Code>SignatureDoesNotMatch</Code><A>${headers.authorization}</A></Error>`);
  const refusal = await bucket.list().catch((error) => error);
  t.match(refusal.message, /^cannot list s3:\/\/b\/ at .*SignatureDoesNotMatch: check --etcd-s3-credentials-file$/);
  t.match(signature, /Credential=the-id\/\d+\/eu-west-9\/s3\//);
  t.notMatch(inspect(refusal), /the-id|the=secret/);
  await t.rejects(
    new Bucket(configWith(`--etcd-s3-endpoint=${endpoint}`, `--k3s-config=${directory}/k3s.yaml`)).list(),
    /SignatureDoesNotMatch/,
  );
  t.match(signature, /Credential=of-k3s\//);

  answer = (_, response) => response.writeHead(307, { location: `${endpoint}/elsewhere` }).end();
  await t.rejects(bucket.list(), /S3 returned 307/);

  answer = (_, response) => response.end('<html>a web server</html>');
  await t.rejects(bucket.upload('a.snapshot', join(directory, 'content')), /read back with other content/);
  t.same(requests.slice(-3), ['PUT', 'GET', 'DELETE']);

  answer = (_, response) => response.writeHead(200, { 'content-length': 9 }).write('half', () => response.destroy());
  await t.rejects(async () => {
    for await (const _ of bucket.download('a.snapshot'));
  }, /^cannot download s3:\/\/b\/a.snapshot/);
});
