import t from 'tap';
import { awaitedHosts } from './init-container.ts';

t.test('the hosts that a script waits for', async (t) => {
  const namespaceFile = '/var/run/secrets/kubernetes.io/serviceaccount/namespace';
  for (const [script, wanted] of [
    [`until nslookup db.$(cat ${namespaceFile}).svc.cluster.local; do sleep 2; done`, 'db.shop.svc.cluster.local'],
    ['until nc -z -w 2 "$HOST" 5432; do sleep 1; done', 'db:5432'],
    ['until pg_isready -U app -h $(HOST) -p 5432; do :; done', 'db'],
    ['until mysqladmin ping -h db --silent; do :; done', 'db'],
    ['until redis-cli -h cache ping; do :; done', 'cache'],
    ['until wget -qO- http://api:8080/ready; do :; done', 'api:8080'],
    ['./wait-for-it.sh db:5432 -- true', 'db:5432'],
    ['until (: </dev/tcp/db/5432); do :; done', 'db:5432'],
    ['until nc -z db-$UNKNOWN 80; do echo nc failed; done', ''],
    ['until curl http://user:password@api/; do :; done', ''],
    ['apk add nc curl && migrate', ''],
  ]) {
    const hosts = awaitedHosts({ command: ['sh', '-c', script], env: [{ name: 'HOST', value: 'db' }] }, 'shop');
    t.equal(hosts.map(({ host, port }) => (port ? `${host}:${port}` : host)).join(), wanted, script);
  }
});
