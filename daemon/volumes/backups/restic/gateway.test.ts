import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { gatewayPath } from './job-messages.ts';
import { findBucket, parseS3Location, regionIn } from './storage/s3-bucket.ts';
import { idOf, startTestGateway } from './testing/test-gateway.ts';
import { folderOf, repositoryIn } from './volume-repositories.ts';

const named = (...contents: string[]) => Object.fromEntries(contents.map((content) => [idOf(content), content]));

async function setUp(t: Test) {
  const own = { config: 'own', keys: named('node key', 'user key'), snapshots: named('old'), index: {}, locks: {} };
  const main = t.testdir({ config: 'main', snapshots: named('cluster'), 'volume-a': own, 'volume-b': { config: 'b' } });
  const location = join(main, 'volume-a');
  const access = { node: 'n', repository: { location, password: 'p', env: {} }, keyId: idOf('node key').slice(0, 8) };
  const writable = ['data', 'index', 'snapshots', 'locks'];
  const { port } = await startTestGateway(t, {
    backup: { ...access, writable },
    later: { ...access, writable },
    restore: { ...access, writable: ['locks'] },
  });
  // Unlike fetch, this sends the path as it is.
  const send = (method: string, path: string, { token = 'backup', body = undefined, headers = {} } = {}) =>
    new Promise<string>((resolve, reject) => {
      request({ host: '127.0.0.1', port, method, path: gatewayPath + path, auth: `node:${token}`, headers })
        .on('response', async (response) => resolve(`${response.statusCode} ${await text(response)}`))
        .on('error', reject)
        .end(body);
    });
  const post = (folder: string, body: string, token = 'backup') =>
    send('POST', `${folder}/${idOf(body)}`, { body, token });
  return { location, send, post };
}

t.test('a node adds files to its repository, and reads them', async (t) => {
  const { location, send, post } = await setUp(t);
  const id = idOf('0123456789');
  t.equal(await post('data', '0123456789'), '200 ');
  t.same(readdirSync(join(location, 'data', id.slice(0, 2))), [id]);
  t.equal(await send('GET', `data/${id}`, { headers: { range: 'bytes=2-4' } }), '206 234');
  t.equal(await send('GET', `data/${id}`, { headers: { range: 'bytes=8-' } }), '206 89');
  t.equal(await send('GET', 'config'), '200 own');
  t.equal(await send('GET', 'snapshots/'), `200 [{"name":"${idOf('old')}","size":3}]`);
  t.match(await send('GET', `index/${id}`), /^404/);
});

t.test("no path leads to another repository, or to the user's key", async (t) => {
  const { send } = await setUp(t);
  const cluster = `snapshots/${idOf('cluster')}`;
  for (const way of ['../', '..%2f', '%2e%2e/', '/', 'data/../../', '../volume-b/', 'config/../../', '?/../'])
    for (const path of ['config', cluster, 'snapshots/']) t.match(await send('GET', way + path), /^403/, way + path);
  t.match(await send('GET', cluster), /^404/);
  t.match(await send('GET', `keys/${idOf('user key')}`), /^404/);
  t.equal(await send('GET', 'keys/'), `200 [{"name":"${idOf('node key')}","size":8}]`);
  for (const token of ['', 'other', 'constructor']) t.match(await send('GET', 'config', { token }), /^401/);
});

t.test('a node changes and deletes nothing but locks, and the snapshot that it has just saved', async (t) => {
  const { location, send, post } = await setUp(t);
  const old = `snapshots/${idOf('old')}`;
  t.match(await send('POST', old, { body: 'forged' }), /^400/);
  t.equal(await post('snapshots', 'old'), '200 ', 'a second upload does not make a snapshot its own');
  for (const folder of ['data', 'index']) await post(folder, 'file');
  for (const path of [old, 'config', '', `keys/${idOf('node key')}`, `data/${idOf('file')}`, `index/${idOf('file')}`])
    t.match(await send('DELETE', path), /^403/, path);
  t.match(await post('keys', 'key'), /^403/);
  t.match(await send('POST', 'config', { body: 'x' }), /^403/);
  t.match(await send('PUT', old, { body: 'old' }), /^403/);
  t.equal(readFileSync(join(location, old), 'utf8'), 'old');
  for (const folder of ['snapshots', 'locks']) await post(folder, 'new');
  t.match(await send('DELETE', `snapshots/${idOf('new')}`, { token: 'later' }), /^403/);
  for (const folder of ['snapshots', 'locks']) t.equal(await send('DELETE', `${folder}/${idOf('new')}`), '200 ');
  t.same([readdirSync(join(location, 'snapshots')), readdirSync(join(location, 'locks'))], [[idOf('old')], []]);
  t.match(await post('snapshots', 'new', 'restore'), /^403/);
  t.match(await send('POST', `data/${idOf('')}`, { headers: { 'content-length': 1 << 30 } }), /^413/);
});

t.test('nothing is written below a share that is not mounted', async (t) => {
  const { location, post } = await setUp(t);
  renameSync(location, `${location}.away`);
  t.match(await post('data', 'file'), /^502/);
  t.notOk(existsSync(location));
});

t.test("a volume's repository lies in the main one, as deep as the storage allows", async (t) => {
  for (const [location, expected] of Object.entries({
    '/mnt/backups/': '/mnt/backups/volume-a',
    's3:host/bucket': 's3:host/bucket/volume-a',
    'sftp:u@host:': 'sftp:u@host:volume-a',
    'b2:bucket': 'b2:bucket:volume-a',
    'b2:bucket:path': 'b2:bucket:path/volume-a',
    'rest:https://u:p@host:8000/': 'rest:https://u:p@host:8000/volume-a',
    'rest:https://u:p@host/u/': 'rest:https://u:p@host/u/volume-a',
    'rest:https://u:p@host/u/prod/': 'rest:https://u:p@host/u/prod-volume-a',
  }))
    t.equal(repositoryIn({ location }, folderOf({ location }, 'a')).location, expected);
  for (const folder of ['', '..', 'volume-a/..', '../../x-volume-a', 'keys'])
    t.throws(() => repositoryIn({ location: '/r' }, folder), /is not the folder/);
});

t.test('an S3 location and region are read as restic reads them', async (t) => {
  const parsed = { origin: 'https://host', bucket: 'b', prefix: 'x/y/' };
  for (const location of ['s3:host/b/x/y', 's3://host/b/x/y/', 's3:https://host/b//x/y'])
    t.same(parseS3Location(location), parsed);
  t.same(parseS3Location('s3:http://host:9000/b'), { origin: 'http://host:9000', bucket: 'b', prefix: '' });
  t.equal(regionIn('<LocationConstraint xmlns="a">EU</LocationConstraint>'), 'eu-west-1');
  t.equal(regionIn('<Error><Region>fr-par</Region></Error>'), 'fr-par');
  t.equal(regionIn('<LocationConstraint xmlns="a"/>'), undefined);

  for (const [host, given, region, used = host] of [
    ['s3.amazonaws.com', 'eu-west-2', 'eu-west-2', 's3.eu-west-2.amazonaws.com'],
    ['s3.us-east-1.amazonaws.com', 'eu-west-2', 'eu-west-2', 's3.eu-west-2.amazonaws.com'],
    ['s3.dualstack.us-gov-west-1.amazonaws.com', '', 'us-gov-west-1'],
    ['s3.cn-north-1.amazonaws.com.cn', '', 'cn-north-1'],
  ]) {
    // The aborted signal forbids any request.
    const bucket = await findBucket(
      { location: `s3:${host}/b`, env: { AWS_DEFAULT_REGION: given } },
      AbortSignal.abort(),
    );
    t.has(bucket, { region, origin: `https://${used}` });
  }
});
