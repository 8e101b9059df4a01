// Gives balsactl and the real kubectl the same command lines.
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { parse } from 'yaml';
import { connect } from '../../../ctl/client/connection.ts';
import { explainFailure } from '../../../ctl/command-line/exit-codes.ts';
import { withKubectlForms } from '../../../ctl/commands/kubectl-forms.ts';
import { globalFlags, sharedCommands } from '../../../ctl/commands/kubectl-table.ts';
import { podsOfWorkload } from '../../../ctl/commands/logs-of-workloads.ts';
import { choosePod } from '../../../ctl/objects/pod-choice.ts';
import { program } from '../../../ctl/program.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { runCommand } from '../../harness/commands.ts';

interface Result {
  code: number;
  out: string;
  err: string;
}

t.setTimeout(300_000);
const cluster = await startCluster();
t.teardown(() => cluster.stop());
process.env['KUBECONFIG'] = cluster.kubeconfigPath;
const configMap = (name: string, a = '1') => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, labels: { set: 'x' } },
  data: { a },
});
const home = t.testdir({
  'same.json': JSON.stringify(configMap('applied')),
  'full.json': JSON.stringify({ ...configMap('mixed'), data: { a: '1', b: '1' } }),
  'fewer.json': JSON.stringify(configMap('mixed')),
  'other.json': JSON.stringify(configMap('mixed', '2')),
  'changed.json': JSON.stringify(configMap('applied', '2')),
});
const shippedKubectl = join(process.execPath, '../../fallback/kubectl');

async function kubectl(line: string): Promise<Result> {
  const path = existsSync(shippedKubectl) ? shippedKubectl : 'kubectl';
  const { code, stdout, stderr } = await runCommand(path, line.split(' '), { env: { ...process.env, HOME: home } });
  return { code, out: stdout, err: stderr };
}

/** Runs in this process, which takes a tenth of the CPU time. */
async function balsactl(line: string): Promise<Result> {
  // tap writes to the same stream, and must have finished.
  await new Promise(setImmediate);
  const result = { code: 0, out: '', err: '' };
  const { argv, exitCode, stdout, stderr } = process;
  const writes = [stdout.write, stderr.write] as const;
  const collect = (stream: 'out' | 'err') => (chunk: unknown) => {
    result[stream] += String(chunk);
    return true;
  };
  [stdout.write, stderr.write] = [collect('out'), collect('err')];
  Object.assign(process, { argv: ['node', 'balsactl', ...line.split(' ')], exitCode: 0 });
  try {
    await program.parseAsync(withKubectlForms(program, line.split(' ')), { from: 'user' });
    result.code = Number(process.exitCode);
  } catch (error) {
    result.code = explainFailure(error);
  } finally {
    [stdout.write, stderr.write] = writes;
    Object.assign(process, { argv, exitCode });
  }
  return result;
}

const workload = (name: string, simulation: object, containers = ['main'], kind = 'Deployment') => ({
  apiVersion: 'apps/v1',
  kind,
  metadata: { name },
  spec: {
    selector: { matchExpressions: [{ key: 'app', operator: 'In', values: [name] }] },
    template: {
      metadata: { labels: { app: name }, annotations: { 'balsa.io/simulate': JSON.stringify(simulation) } },
      spec: { containers: containers.map((name) => ({ name, image: 'demo' })) },
    },
  },
});
await cluster.apply(
  workload('web', { output: 'hello' }),
  workload('crash', { exitCode: 1, output: 'last words' }),
  workload('unpulled', { pullError: 'not found' }),
  workload('db', { output: 'from the side', container: 'side' }, ['main', 'side'], 'StatefulSet'),
  configMap('one'),
  configMap('two'),
);
await cluster.waitFor('deployment/web', 'Available');
await cluster.waitFor('statefulset/db', ({ status }) => status?.readyReplicas === 1);

/** Ages, and with them the widths of columns, change between two calls. */
const steady = (text: string): string =>
  text
    .replace(/\b(\d+[sm])+\b/g, 'AGE')
    .replace(/(?<=\S) {2,}/g, '   ')
    .replace(/ +$/gm, '')
    .trimEnd();

t.test('both print the same', async (t) => {
  for (const line of [
    '-n default get deploy,sts -o=wide --show-labels=true',
    '--namespace=kube-system get pods',
    'get cm -Al set=x -L set --no-headers',
    'get deployments.v1.apps/web pods.v1./db-0 -oname',
    'get cm one absent two',
    'get cm/one -o yaml',
    'get cm one two -o json',
    'get cm -l=set=x -o=jsonpath={.items[*].data}',
    'explain deployments.apps.spec.paused -n default',
    'logs db-0',
    'logs pod/db-0 side --tail -1 --follow=false',
    'annotate --overwrite=true pod db-0 kubectl.kubernetes.io/default-container=side',
    'logs db-0',
    'scale --replicas=1 deploy web',
    'rollout -n default status deploy/web -w --timeout=1m',
    'rollout status deploy unpulled --watch=false',
    'rollout history deploy/web',
    'rollout restart cm/one',
    'events -n kube-public',
    'run db-0 --image=other',
  ]) {
    const [ours, theirs] = [await balsactl(line), await kubectl(line)].map(({ code, out, err }) => ({
      out: steady(out),
      // Errors have balsactl's own words and exit codes.
      err: code === 0 ? err.replace(/^warning: .*more than once.*\n/gm, '') : 'failed',
    }));
    t.strictSame(ours, theirs, line);
  }
});

t.test('a form that balsactl lacks names a kubectl command that works', async (t) => {
  for (const line of [
    'get pods --sort-by .metadata.name',
    'get pods -o custom-columns=NAME:.metadata.name',
    'describe pod web',
    'label cm one two a=b',
    'rollout history sts/db',
    `delete -f ${home}/same.json --ignore-not-found`,
    'run try --image demo --dry-run=client -o yaml',
  ]) {
    const { code, out, err } = await balsactl(line);
    t.strictSame([code > 0, out, /^hint: kubectl (.*)/m.exec(err)?.[1]], [true, '', line], line);
    t.equal((await kubectl(line)).code, 0);
  }
});

t.test('every flag in the help of kubectl is taken, or left to kubectl', async (t) => {
  for (const [name, row] of [...sharedCommands, ['options', { flags: `${globalFlags} -n --namespace` }] as const]) {
    const { out, err } = await kubectl(name === 'options' ? name : `${name} --help`);
    const theirs = [...(out + err).matchAll(/^ {4}(?:(-\w), )?(--[\w-]+)=/gm)].flatMap(([, ...flags]) => flags);
    const { options } = name
      .split(' ')
      .reduce((group, word) => group.commands.find((each) => each.name() === word) ?? group, program);
    const known = [...options.flatMap(({ short, long }) => [short, long]), ...row.flags.split(/\s+/)];
    t.equal(theirs.length > 0, name !== 'config unset', `${name} has flags`);
    t.strictSame(
      theirs.filter((flag) => flag && !known.includes(flag)),
      [],
      name,
    );
  }
});

t.test("a workload's logs are never empty without a reason", async (t) => {
  const statusOf = async () =>
    (await cluster.get('pods', { labelSelector: 'app=crash' }))[0]?.status.containerStatuses?.[0];
  const { out } = await eventually('a call during one back-off', async () => {
    const before = await statusOf();
    if (before?.state.waiting?.reason !== 'CrashLoopBackOff') return undefined;
    const result = await balsactl('logs deploy/crash');
    return (await statusOf()).restartCount === before.restartCount && result;
  });
  t.match(out, /^\[crash-.*\/main\] last words\n$/);
  t.match((await balsactl('logs deploy/unpulled')).err, /is waiting to start \(\w*ImagePull\w*\)/);
  t.match((await balsactl('logs deploy/web -c typo')).err, 'has no container typo, only main');
  t.match((await balsactl('logs -l app=none')).err, 'No resources found in default namespace.');
});

t.test('the response to logs --follow begins before the first line, so no timeout ends it', async (t) => {
  const config = parse(cluster.kubeconfig);
  const [ca, cert, key] = [
    config.clusters[0].cluster['certificate-authority-data'],
    config.users[0].user['client-certificate-data'],
    config.users[0].user['client-key-data'],
  ].map(atob);
  const url = `${cluster.server}/api/v1/namespaces/default/pods/db-0/log?container=main&follow=true`;
  const [response] = await once(get(url, { ca, cert, key, agent: false }), 'response');
  t.equal(response.statusCode, 200);
  await cluster.simulate('pod/db-0', { container: 'main', output: 'at last' });
  t.equal(String(await once(response, 'data')), 'at last\n');
  response.destroy();
});

t.test("a workload's logs end with the run that matters, and stderr names it", async (t) => {
  const simulating = (simulation: object) => ({ annotations: { 'balsa.io/simulate': JSON.stringify(simulation) } });
  const containers = [{ name: 'main', image: 'demo' }];
  const jobSpec = (simulation: object, more = {}) => ({
    backoffLimit: 0,
    template: { metadata: simulating(simulation), spec: { restartPolicy: 'Never', containers, ...more } },
  });
  const [cronJob] = await cluster.apply({
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    metadata: { name: 'nightly' },
    spec: { schedule: '0 0 1 1 *', suspend: true, jobTemplate: { spec: jobSpec({}) } },
  });
  t.match(await balsactl('logs cronjob/nightly'), { code: 1, err: 'cronjob/nightly has no Job' });
  const owner = {
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    name: 'nightly',
    uid: cronJob.metadata.uid,
    controller: true,
  };
  const runJob = async (name: string, spec: object, end: string) => {
    await cluster.apply({ apiVersion: 'batch/v1', kind: 'Job', metadata: { name, ownerReferences: [owner] }, spec });
    await cluster.waitFor(`job/${name}`, end);
  };

  const initContainers = [{ name: 'setup', image: 'demo' }];
  await runJob('nightly-1', jobSpec({ container: 'setup', exitCode: 3, output: 'no' }, { initContainers }), 'Failed');
  t.match(await balsactl('logs cronjob/nightly'), {
    code: 0,
    out: /^\[nightly-1-\w+\/setup\] no\n$/,
    err: /job\/nightly-1, .* has failed\n.*init container setup of pod nightly-1-\w+, which ended with exit code 3/,
  });
  const [failed] = await cluster.get('pods', { labelSelector: 'job-name=nightly-1' });
  t.match((await balsactl(`logs ${failed.metadata.name}`)).err, /balsactl logs nightly-1-\w+ -n default -c setup\n/);

  await runJob('nightly-2', jobSpec({ output: 'done' }), 'Complete');
  t.match(await balsactl('logs cronjob/nightly'), {
    out: /^\[nightly-2-\w+\/main\] done\n$/,
    err: 'An earlier Job has failed: balsactl logs job/nightly-1 -n default',
  });

  using client = connect({});
  const { isOfLaterJob, later } = await podsOfWorkload(client, 'cronjob/nightly', '');
  const kept = (job: string, year: number) => ({ controller: `Job/${job}`, finishedAt: `${year}-01-01T00:00:00Z` });
  t.strictSame(
    [kept('nightly-3', 2999), kept('nightly-0', 2000), kept('nightly-2', 2999)].map(isOfLaterJob),
    [true, false, false],
    'a later Job that has failed and was deleted is preferred',
  );
  await runJob('nightly-3', jobSpec({}), 'Complete');
  const [next] = await cluster.get('pods', { labelSelector: `${later.labelSelector}=nightly-3` });
  const stranger = { metadata: { ownerReferences: [{ uid: 'other', controller: true }] } };
  t.strictSame(await Promise.all([next, failed, stranger].map(later.includes)), [true, false, false], 'for --follow');

  await cluster.apply(workload('rolled', { output: 'old' }));
  await cluster.waitFor('deployment/rolled', 'Available');
  await cluster.apply(workload('rolled', { output: 'new', ready: false }));
  const { err } = await eventually('the new pod has a log', async () => {
    const result = await balsactl('logs deploy/rolled');
    return /\] old\n.*\] new\n$/.test(result.out) && result;
  });
  t.match(err, /^Showing last: container main of pod rolled-.*, which is running but not ready\n$/);
});

t.test("exec, attach and port-forward choose a workload's pod", async (t) => {
  using client = connect({});
  t.equal(await choosePod(client, 'sts/db', ''), 'db-0');
  await t.rejects(choosePod(client, 'svc/kubernetes', ''), /selects no pods/);
});

t.test('a dry run of apply tells a change from none', async (t) => {
  await balsactl(`apply --server-side -f ${home}/same.json`);
  t.match(
    (await balsactl(`apply --dry-run=server -f ${home}/same.json ${home}/changed.json`)).out,
    / unchanged .*\n.* configured /,
  );
});

t.test("apply says where it differs from kubectl's, for an object that kubectl has applied", async (t) => {
  await kubectl(`apply -f ${home}/full.json`);
  t.has(await balsactl(`apply -f ${home}/full.json`), { code: 0, err: '' });
  t.match(await balsactl(`apply -f ${home}/other.json`), {
    code: 1,
    err: /conflict.*\nhint: .* --force, or use kubectl/,
  });
  t.match(await balsactl(`apply -f ${home}/fewer.json`), { code: 0, err: 'configmap/mixed keeps .data.b from' });
  await kubectl(`apply -f ${home}/fewer.json`);
  t.has(await balsactl(`apply -f ${home}/fewer.json`), { code: 0, err: '' }, 'the advice works');
});

t.test('label names a mistyped key, and prints what released scripts expect', async (t) => {
  const expected = { code: 0, out: 'configmap/one labeled\n', err: 'label "ste" not found.\n' };
  t.strictSame(await balsactl('label cm one ste-'), expected);
});

t.test('delete goes on after a missing object', async (t) => {
  t.has(await balsactl('delete cm absent two --wait=false'), { code: 3, out: 'configmap/two deleted\n' });
});
