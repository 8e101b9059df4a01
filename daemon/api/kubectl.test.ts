import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { startTestingServer } from './testing/server.ts';

interface Run {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

function run(args: readonly string[], environment: Record<string, string> = {}): Promise<Run> {
  return new Promise((resolve) => {
    execFile('kubectl', args, { env: { ...process.env, ...environment }, timeout: 30_000 }, (error, out, err) => {
      const code = error === null ? 0 : typeof error.code === 'number' ? error.code : 1;
      resolve({ code, out, err });
    });
  });
}

t.setTimeout(300_000);
const present = (await run(['version', '--client'])).code === 0;

t.test('kubectl', { skip: present ? false : 'kubectl is not installed' }, async (t) => {
  const server = await startTestingServer();
  const directory = temporaryDirectory(t);
  t.teardown(() => server.stop());
  const kubectl = (...args: string[]) => run(['--cache-dir', directory, ...args], { KUBECONFIG: server.kubeconfig });
  const file = (name: string, text: string) => {
    const path = join(directory, name);
    writeFileSync(path, text);
    return path;
  };
  const deployment = (replicas: number, extra = '') => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: ${replicas}
  ${extra}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1', ports: [{containerPort: 80}]}]}
`;

  t.match((await kubectl('version')).out, /Server Version: .*v1\.38\.0\+balsa/);
  t.equal((await kubectl('create', 'serviceaccount', 'default')).out, 'serviceaccount/default created\n');

  const manifest = file('web.yaml', deployment(2));
  t.equal((await kubectl('apply', '-f', manifest)).out, 'deployment.apps/web created\n');
  t.equal((await kubectl('apply', '-f', manifest)).out, 'deployment.apps/web unchanged\n');
  t.equal((await kubectl('apply', '-f', file('web.yaml', deployment(4)))).out, 'deployment.apps/web configured\n');
  t.match((await kubectl('get', 'deployments')).out, /^NAME +READY +UP-TO-DATE +AVAILABLE +AGE\nweb +0\/4 +0 +0 +/);
  t.match((await kubectl('get', 'deploy', '-o', 'wide')).out, /CONTAINERS +IMAGES +SELECTOR\n.* web +web:1 +app=web/);
  t.match((await kubectl('describe', 'deploy', 'web')).out, /Replicas: +4 desired \| 0 updated/);
  t.equal((await kubectl('get', 'deploy', 'web', '-o', 'jsonpath={.spec.replicas}')).out, '4');
  const misspelt = await kubectl('apply', '-f', file('bad.yaml', deployment(4, 'replica: 1')));
  t.equal(misspelt.code, 1);
  t.match(misspelt.err, /unknown field "(spec\.)?replica"/);

  t.equal((await kubectl('scale', 'deploy', 'web', '--replicas=1')).out, 'deployment.apps/web scaled\n');
  t.match(
    (await kubectl('get', 'deploy', 'web', '--subresource=scale')).out,
    /^NAME +DESIRED +AVAILABLE +AGE\nweb +1 +0 +/,
  );
  t.equal((await kubectl('label', 'deploy', 'web', 'tier=front')).out, 'deployment.apps/web labeled\n');
  t.equal((await kubectl('set', 'image', 'deploy/web', 'web=web:2')).out, 'deployment.apps/web image updated\n');
  t.equal((await kubectl('expose', 'deploy', 'web', '--type=NodePort')).out, 'service/web exposed\n');
  t.match((await kubectl('get', 'svc', 'web')).out, /NodePort +10\.\d+\.\d+\.\d+ +<none> +80:3\d{4}\/TCP/);
  t.match(
    (await kubectl('patch', 'svc', 'web', '-p', '{"spec":{"clusterIP":"10.96.0.99"}}')).err,
    'spec.clusterIPs[0]: Invalid value: ["10.96.0.99"]: may not change once set',
  );
  t.match((await kubectl('get', 'servicecidrs')).out, /^NAME +CIDRS +AGE\nkubernetes +10\.96\.0\.0\/12 +/);
  t.match((await kubectl('get', 'all')).out, /service\/web[\s\S]*deployment\.apps\/web/);

  t.match(
    (await kubectl('apply', '--server-side', '-f', file('web.yaml', deployment(7)))).err,
    /conflicts with "kubectl-set" using apps/,
  );
  const forced = await kubectl('apply', '--server-side', '--force-conflicts', '-f', join(directory, 'web.yaml'));
  t.equal(forced.out, 'deployment.apps/web serverside-applied\n');

  t.match((await kubectl('explain', 'deployment.spec.replicas')).out, /FIELD: +replicas <integer>/);
  t.match(
    (await kubectl('explain', 'deployment.spec.strategy')).out,
    'The deployment strategy to use to replace existing pods with new ones.',
  );
  t.equal(
    (await kubectl('patch', 'deploy', 'web', '-p', '{"spec":{"replicas":"x"}}')).err,
    'The request is invalid: patch: Invalid value: "map[spec:map[replicas:x]]": unrecognized type: int32\n',
  );
  const eviction = (apiVersion: string) =>
    file('eviction.json', JSON.stringify({ apiVersion, kind: 'Eviction', metadata: { name: 'none' } }));
  const evict = async (apiVersion: string) =>
    (await kubectl('create', '--raw', '/api/v1/namespaces/default/pods/none/eviction', '-f', eviction(apiVersion))).err;
  t.match(await evict('policy/v1beta1'), 'pods "none" not found', 'kubectl before 1.22 sends this version');
  t.match(await evict('policy/v2'), 'no kind "Eviction" is registered for version "policy/v2"');
  t.equal((await kubectl('auth', 'can-i', 'delete', 'nodes')).out, 'yes\n');
  t.equal((await kubectl('auth', 'can-i', 'delete', 'nodes', '--as', 'eve')).out, 'no\n');
  const everyUrl = (await kubectl('auth', 'can-i', '--list')).out.match(/^ +\[\*\] +\[\] +\[\*\]$/gm);
  t.equal(everyUrl?.length, 1, 'what a role grants is said once');
  const denied = await kubectl('get', 'secrets', '--as', 'eve');
  t.equal(denied.code, 1);
  t.equal(
    denied.err,
    'Error from server (Forbidden): secrets is forbidden: User "eve" cannot list resource "secrets" in API group "" in the namespace "default"\n',
  );
  t.match((await kubectl('api-resources', '--api-group=apps')).out, /deployments +deploy +apps\/v1 +true +Deployment/);
  t.equal(
    (await kubectl('get', 'deploy', 'none')).err,
    'Error from server (NotFound): deployments.apps "none" not found\n',
  );

  const waited = kubectl('wait', '--for=delete', 'deploy/web', '--timeout=20s');
  t.equal((await kubectl('delete', '-f', join(directory, 'web.yaml'), '-o', 'name')).out, 'deployment.apps/web\n');
  t.equal((await waited).code, 0);
});
