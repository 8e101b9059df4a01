// The archive, installed by install.sh on two hosts with Debian 11: an older glibc than it was built on, and no Node, compiler or iptables.

import { execFileSync } from 'node:child_process';
import { copyFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { eventuallySucceeds } from '../../daemon/lib/testing/eventually.ts';
import { sh } from '../harness/commands.ts';
import type { SystemdHost } from '../harness/machines/systemd-host.ts';
import { MachineSite } from '../harness/sites/machine-site.ts';
import { eventually, requireRoot } from '../harness/test-node.ts';
import { buildArchive } from './build-archive.ts';

const timeout = 30 * 60_000;
t.setTimeout(2 * timeout);
requireRoot();

const site = new MachineSite(t, '10.79.0');
const shared = site.share;
const built = await buildArchive(process.arch === 'arm64' ? 'arm64' : 'amd64', shared);
t.comment(`${basename(built)}: ${statSync(built).size} bytes`);
const install = `/mnt/install.sh /mnt/${basename(built)}`;
copyFileSync('/usr/bin/busybox', join(shared, 'busybox'));
const hosts = [await site.boot('bullseye', 'one'), await site.boot('bullseye', 'two')] as const;
const [one, two] = hosts;

const manifest = (name: string, node: string, hostPort: number) => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      nodeName: ${node}
      containers:
        - { name: web, image: 'balsa.local/demo:v1', ports: [{ containerPort: 8080, hostPort: ${hostPort} }] }
---
apiVersion: v1
kind: Service
metadata: { name: ${name} }
spec: { selector: { app: ${name} }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: ${name} }
spec:
  rules:
    - host: ${name}.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: ${name}, port: { number: 80 } } } }] }
`;
writeFileSync(join(shared, 'near.yaml'), manifest('near', 'one', 8081));
writeFileSync(join(shared, 'far.yaml'), manifest('far', 'two', 8082));

const answer = (host: SystemdHost, args: string) =>
  eventuallySucceeds(args, () => host.sh(`curl -sSf -m 5 ${args}`), 240_000);
const throughService = async (name: string) =>
  answer(one, await one.sh(`balsactl get service/${name} -o 'jsonpath={.spec.clusterIP}'`));
/** All that an installation may make, with checksums and link targets. Every containerd makes /opt/containerd. */
const footprint = (host: SystemdHost) =>
  host.sh(`find /opt/ /usr/local/bin /etc/systemd/system /etc/default -maxdepth 2 ! -path '/opt/containerd*' -printf '%p %l\\n' | sort
    find /etc/default -type f -exec cksum {} +`);
// As on Fedora CoreOS.
await two.sh('rmdir /opt && ln -s var/opt /opt');
const untouched = await footprint(two);

await t.test('the hosts lack all that the archive brings', { timeout }, async (t) => {
  const programs = 'node cc containerd runc haproxy iptables nft kubectl';
  t.equal(await one.sh(`for name in ${programs}; do command -v $name || true; done`), '');
  t.equal(await one.sh('getconf GNU_LIBC_VERSION'), 'glibc 2.31');
});

await t.test('a wrong option is refused, and nothing is left', { timeout }, async (t) => {
  t.match(await two.try(`${install} --role king`), { code: 1, output: /--role.*nothing was changed/s });
  t.match(await two.try(`${install} --no-such-option`), { code: 2, output: /unknown option/ });
  t.equal(await footprint(two), untouched);
});

await t.test('installed from a file, it runs a Deployment behind a Service', { timeout }, async (t) => {
  await one.sh(`cd /srv && ${install} --data-dir cluster`);
  t.match(await one.sh('balsactl get nodes'), /^one +Ready/m, 'Ready when install.sh ends');
  t.equal(await one.sh('systemctl is-enabled balsad; ls /srv'), 'enabled\ncluster');
  await one.sh('balsactl apply -f /mnt/near.yaml');
  t.match(await throughService('near'), /^hello from near-/);
  t.match(await answer(two, `${one.address}:8081`), /^hello from near-/, 'through a host port');
  t.match(await answer(two, `-H 'Host: near.test' ${one.address}`), /^hello from near-/, 'through HAProxy');
  t.match(await one.sh('/opt/balsa/current/libexec/node --version'), /^v26\./);
  t.match(await one.sh('/opt/balsa/current/bin/rclone version'), /^rclone v/);
  t.match(await one.sh('balsactl doctor'), /failures: 0$/);
});

await t.test("the tour runs with the archive's kubectl, which yields to the host's", { timeout }, async (t) => {
  const tour = (line: string) =>
    one.sh(`cd /opt/balsa/current; export KUBECONFIG=/srv/cluster/admin.kubeconfig HOME=/tmp; ${line}`);
  await tour('kubectl apply -f docs/examples/web.yaml && kubectl rollout status deployment/web');
  t.match(await answer(one, 'http://localhost:30080/'), /^hello from web-/);
  t.match(await tour('kubectl exec deploy/web -- wget -qO- http://web.default.svc.cluster.local/'), /^hello from web-/);
  await tour('kubectl delete --cascade=foreground -f docs/examples/web.yaml');

  for (const own of ['/usr/bin/kubectl', '/usr/local/bin/kubectl']) {
    await one.sh(`echo 'echo own' >${own}; chmod +x ${own}; balsactl install --no-start`);
    t.equal(await one.sh(`kubectl; rm ${own}`), 'own');
  }
});

await t.test('its programs use its own libraries, and pass none on', { timeout }, async (t) => {
  const ofEach = (command: string) =>
    one.sh(`for process in $(find /proc/[0-9]*/exe -maxdepth 0 -lname '*/opt/balsa/*' 2>/dev/null); do
      (cd "$(dirname $process)" && ${command}) 2>/dev/null || true; done | sort -u`);
  t.match(await ofEach('basename $(readlink exe)'), /^balsa-dns\ncontainerd\ncontainerd-shim-runc-v2\nhaproxy\nnode$/);
  const libraries = (await ofEach("grep -o '/.*\\.so.*' maps")).split('\n');
  t.ok(libraries.some((path) => path.includes('librocksdb')));
  t.same(
    libraries.filter((path) => !path.startsWith('/opt/balsa/') && !path.includes('/libnss_')),
    [],
  );
  t.equal(await ofEach("tr '\\0' '\\n' <environ | grep -E '^(LD_|XTABLES).*balsa'"), '');
});

await t.test("the host's name service modules work with the archive's glibc", { timeout }, async (t) => {
  // Only nss-myhostname knows this name.
  const lookUp = `require('dns').lookup('_gateway', 4, (error, address) => console.log(error ?? address))`;
  t.equal(await one.sh(`/opt/balsa/current/libexec/node -e "${lookUp}"`), `${site.wires.prefix}.1`);
});

await t.test("the host's CAs are trusted, with those of NODE_EXTRA_CA_CERTS", { timeout }, async (t) => {
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout own.key -out own.crt';
  execFileSync('openssl', request.split(' '), { cwd: shared, stdio: 'ignore' });
  writeFileSync(
    join(shared, 'tls.cjs'),
    `const [key, cert] = ['key', 'crt'].map((type) => require('fs').readFileSync('/mnt/own.' + type));
    require('https').createServer({ key, cert }, (_, response) => response.end()).listen(8443, 'localhost');`,
  );
  await one.sh('systemd-run --quiet --unit tls /opt/balsa/current/libexec/node /mnt/tls.cjs');
  await eventuallySucceeds('it listens', () => one.sh('curl -sS --cacert /mnt/own.crt https://localhost:8443'));
  writeFileSync(
    join(shared, 'get.cjs'),
    `require('https').get('https://localhost:8443', ({ statusCode }) => { console.log(statusCode); process.exit(); })
      .on('error', ({ code }) => console.log(code));`,
  );
  // The archive's launcher, with another program.
  await one.sh("sed 's#$balsa/app/balsactl.js#/mnt/get.cjs#' /opt/balsa/current/bin/balsactl > /root/get");
  t.equal(await one.sh('sh /root/get'), 'DEPTH_ZERO_SELF_SIGNED_CERT');
  t.equal(await one.sh('NODE_EXTRA_CA_CERTS=/mnt/own.crt sh /root/get'), '200');
  await one.sh('install -D /mnt/own.crt /usr/lib/ssl/cert.pem');
  t.equal(await one.sh('sh /root/get'), '200');
  await one.sh('systemctl stop tls; rm /usr/lib/ssl/cert.pem');
});

await t.test(
  "the host's iptables wins over the archive's, and the archive's runc over the host's",
  { timeout },
  async (t) => {
    const find = '. /opt/balsa/current/libexec/environment; command -v iptables; command -v runc';
    t.equal(await one.sh(find), '/opt/balsa/current/fallback/iptables\n/opt/balsa/current/bin/runc');
    const both = '/usr/sbin/iptables /usr/sbin/runc';
    t.equal(
      await one.sh(`touch ${both}; chmod +x ${both}; ${find}; rm ${both}`),
      '/usr/sbin/iptables\n/opt/balsa/current/bin/runc',
    );
  },
);

await t.test("balsactl passes over another cluster's kubeconfig, and sends a user to sudo", { timeout }, async (t) => {
  await one.sh(`mkdir /root/.kube; echo '{ current-context: cloud, contexts: [{ name: cloud }] }' >/root/.kube/config`);
  t.match(await one.sh('balsactl get nodes'), /^one +Ready/m);
  const asUser = await one.try(
    'HOME=/nonexistent setpriv --reuid 65534 --regid 65534 --clear-groups balsactl get nodes',
  );
  t.match(asUser, { code: 1, output: /use sudo/ });
});

await t.test('a plug-in runs under the service, and why, history and trace answer', { timeout }, async (t) => {
  copyFileSync(new URL('../../examples/plugins/website.ts', import.meta.url), join(shared, 'website.ts'));
  const site = { apiVersion: 'example.com/v1', kind: 'Website', metadata: { name: 'site' } };
  writeFileSync(join(shared, 'site.json'), JSON.stringify({ ...site, spec: { image: 'balsa.local/demo:v1' } }));
  await one.sh(`install -D -m 644 /mnt/website.ts /etc/balsa/plugins/website.ts
    ${install} --plugin-dir /etc/balsa/plugins`);
  await eventually('the CRD', () => one.sh('balsactl apply -f /mnt/site.json'));
  const ready = () => one.sh("balsactl get website/site -o 'jsonpath={.status.ready}'");
  await eventually('its pod', async () => (await ready()) === '1', 240_000);
  t.match(await one.sh('balsactl plugin list'), /^one +website +running /m);
  const nodeFlags = await one.sh("cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep -A1 '/libexec/node$'");
  t.equal(nodeFlags.match(/^--use-openssl-ca$/gm)?.length, 2, "balsad and the plugin trust the host's CAs");
  // The example's Service has port 80, and the image listens on another.
  t.match((await one.try('balsactl why service/site --verbose')).output, /8080/);
  t.match(await one.sh('balsactl history deployment/site'), /created by .* as system:plugin:website/);
  t.match(await one.sh('balsactl trace deployment/site'), /scheduler/);
  await one.sh('balsactl delete website/site');
  await eventually('its pod is gone', async () => !(await one.sh('balsactl get pods')).includes('site-'), 240_000);
});

await t.test('a user starts a simulated cluster and its console', { timeout }, async (t) => {
  const asUser = 'env HOME=/nonexistent KUBECONFIG=/tmp/dev setpriv --reuid 65534 --regid 65534 --clear-groups';
  // Pods run as that user too.
  const processes = () => one.sh("find /proc -maxdepth 1 -name '[0-9]*' -uid 65534");
  const before = await processes();
  await one.sh(`${asUser} balsactl dev up --nodes 2 >/tmp/dev`);
  t.match(await one.sh(`${asUser} balsactl get nodes`), /^node-2 +Ready/m);
  await one.sh(`systemd-run --quiet --unit console ${asUser} balsactl console --port 8001 --no-open`);
  t.match(await answer(one, '127.0.0.1:8001/'), /<title>Balsa/);
  t.match(await answer(one, '127.0.0.1:8001/page.css'), /xterm/);
  await one.sh(`systemctl stop console; ${asUser} balsactl dev down`);
  await eventually('its processes have ended', async () => (await processes()) === before);
});

await t.test('dev up --real runs containers beside the installation', { timeout }, async (t) => {
  const balsactl = 'env KUBECONFIG=/tmp/real balsactl';
  await one.sh('balsactl dev up --real >/tmp/real');
  writeFileSync(join(shared, 'inner.yaml'), manifest('inner', 'node-1', 8083));
  await one.sh(`${balsactl} apply -f /mnt/inner.yaml`);
  const address = await one.sh(`${balsactl} get node/node-1 -o 'jsonpath={.status.addresses[0].address}'`);
  t.match(await answer(one, `${address}:8083`), /^hello from inner-/);
  await one.sh('balsactl dev down');
  t.match(await throughService('near'), /^hello from near-/);
});

await t.test('installed from a URL with --join, a second host joins', { timeout }, async (t) => {
  await one.sh('systemd-run --quiet /mnt/busybox httpd -f -p 8000 -h /mnt');
  await answer(two, `-I ${one.address}:8000/install.sh`);
  const { token } = JSON.parse(await one.sh('balsactl token create -o json'));
  const fromUrl = `/mnt/install.sh http://${one.address}:8000/${basename(built)} --join ${one.address}`;
  const wrong = await two.try(`${fromUrl} --token wrong`);
  t.match(wrong, { code: 1, output: /^balsad: .*token/m }, 'a start that fails says why');
  await two.sh(`${fromUrl} --token ${token}`);
  t.match(await one.sh('balsactl get nodes'), /^two +Ready/m);
  t.notMatch(await two.sh('cat /etc/default/balsad'), token);
  await two.sh('/opt/balsa/current/fallback/iptables -P FORWARD DROP');
  await one.sh('balsactl apply -f /mnt/far.yaml');
  t.match(await throughService('far'), /^hello from far-/);
});

await t.test('run again it upgrades: pods run on and options are kept', { timeout }, async (t) => {
  // The next release: the same with another version.
  const makeNext = `tar -xzf ${basename(built)}
    sed -i -zE 's/(\\bversion[0-9]*=\\s*)package_default[0-9]*\\s*\\.\\s*version/\\1"99.0.0"/' balsa/app/balsad.js
    tar -I 'pigz -1' -cf next.tar.gz balsa && rm -r balsa && sha256sum next.tar.gz >next.tar.gz.sha256`;
  sh(makeNext, shared);
  const containers = () =>
    one.sh("balsactl get pods -o 'jsonpath={.items[*].status.containerStatuses[*].containerID}'");
  const before = await eventually('both containers', async () => {
    const ids = await containers();
    return ids.split(' ').length === 2 && ids;
  });
  const upgrade = '/mnt/install.sh /mnt/next.tar.gz';
  const installed = await footprint(one);
  t.match(await one.try(`${upgrade} --api-port none`), { code: 1, output: /--api-port/ });
  t.equal(await footprint(one), installed, 'a refused upgrade changes nothing');

  for (const host of hosts) {
    const kept = () => host.sh('cat /etc/default/balsad; grep -lx httpd /proc/[0-9]*/comm 2>/dev/null || true');
    const earlier = await kept();
    t.match(earlier, /\/comm$/);
    await host.sh(upgrade);
    t.match(await host.sh('balsad --version'), /^99\.0\.0\+[0-9a-f]{12}/);
    t.equal(await kept(), earlier, 'the same options and the same processes in pods');
    const release = await host.sh('realpath /opt/balsa/release-*');
    t.equal(await host.sh('readlink /proc/$(systemctl show -P MainPID balsad)/exe'), `${release}/libexec/node`);
  }
  t.equal(await containers(), before);
  t.match(await throughService('far'), /^hello from far-/);
  t.match(await answer(two, `-H 'Host: near.test' ${one.address}`), /^hello from near-/);
  const pod = await one.sh("balsactl get pods -l app=near -o 'jsonpath={.items[0].metadata.name}'");
  t.equal(await one.sh(`balsactl exec ${pod} -- echo in`), 'in', 'the old shim finds the new runc');
});

await t.test('rejoin stops and starts the service, and makes the agent a server', { timeout }, async (t) => {
  const token = async (role: string) => JSON.parse(await one.sh(`balsactl token create --role ${role} -o json`)).token;
  const rejoin = `balsad rejoin ${one.address} --token`;
  const daemon = () => two.sh('systemctl show -P MainPID balsad');
  const lasting = async () => [
    await one.sh("balsactl get node/two -o 'jsonpath={.metadata.uid}'"),
    await two.sh('grep -lx httpd /proc/[0-9]*/comm 2>/dev/null || true'),
  ];
  const [pid, before] = [await daemon(), await lasting()];
  t.match(await two.try(`${rejoin} ${await token('agent')} --role server,agent`), { code: 1, output: /for an agent/ });
  t.equal(await daemon(), pid, 'a refusal stops nothing');

  await two.sh('rm /var/lib/balsa/pki/coredns.key; systemctl restart balsad || true');
  t.match(await two.sh(`${rejoin} ${await token('agent')}`), /The node is Ready/, 'also from a loop of restarts');
  t.match(await two.sh(`${rejoin} ${await token('server')} --role server,agent`), /The node is Ready/);
  await two.sh('systemctl restart balsad');
  t.match(await two.sh('balsactl member list'), /\btwo\b/);
  t.same(await lasting(), before);
  t.match(await throughService('far'), /^hello from far-/);

  await one.sh('balsactl member remove two');
  await eventually('it stays down', async () => (await two.try('systemctl is-failed balsad')).code === 0, 240_000);
  t.match(await two.sh(`${rejoin} ${await token('server')} --role agent`), /only copy.*The node is Ready/s);
  t.match(await throughService('far'), /^hello from far-/);
});

await t.test('uninstall keeps the data, and with --clean leaves only the options', { timeout }, async (t) => {
  await two.sh('balsactl uninstall --clean --yes && rm /etc/default/balsad');
  t.equal(await footprint(two), untouched);
  t.equal(await two.sh("find /proc/[0-9]*/exe -maxdepth 0 -lname '*/opt/balsa/*' 2>/dev/null || true"), '');
  t.equal(await two.sh('ls -A /var/lib/balsa 2>/dev/null || true'), '');

  t.match(await one.try('balsactl uninstall --clean'), { code: 1, output: /add --yes.*still installed/s });
  await one.sh('systemctl is-enabled balsad && systemctl start balsad');
  await one.sh('echo mine >/opt/balsa/notes && balsactl uninstall');
  t.equal(await one.sh('ls -A /opt/balsa'), 'notes');
  await one.sh(install);
  t.match(await throughService('near'), /^hello from near-/, 'installed again, it is the same cluster');
});
