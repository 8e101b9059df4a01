import t from 'tap';
import { hookOf } from './hook-annotations.ts';

const spec = {
  containers: [{ name: 'db' }, { name: 'freezer', securityContext: { capabilities: { add: ['SYS_ADMIN'] } } }],
  initContainers: [{ name: 'init' }, { name: 'sidecar', restartPolicy: 'Always' }],
};
const under = (prefix: string, fields: object) =>
  Object.fromEntries(Object.entries(fields).map(([key, value]) => [`${prefix}hook.backup.velero.io/${key}`, value]));
const read = (annotations: object, phase = 'pre') => hookOf({ metadata: { annotations }, spec }, phase);
const pre = (fields: object) => read(under('pre.', { command: 'true', ...fields }));

t.test("a hook has Velero's defaults, and needs a command", async (t) => {
  t.match(pre({}), { container: 'db', onError: 'Fail', timeoutMs: 30_000, problem: undefined, isPrivileged: false });
  t.equal(pre({ command: '', container: 'db' }), undefined);
  t.equal(read(under('pre.', { command: 'true' }), 'post'), undefined);
  t.match(pre({ container: 'freezer', 'on-error': 'Continue', timeout: '1m30s' }), {
    container: 'freezer',
    onError: 'Continue',
    timeoutMs: 90_000,
    isPrivileged: true,
  });
  t.same(
    ['0s', '-1s', '9999h'].map((timeout) => pre({ timeout }).timeoutMs),
    [30_000, 0, 0],
  );
});

t.test('the legacy keys are a pre hook, and are not mixed with the others', async (t) => {
  const legacy = under('', { command: 'old', container: 'freezer' });
  t.match(read({ ...legacy, ...under('pre.', { timeout: '1s' }) }), { command: ['old'], timeoutMs: 30_000 });
  t.match(read({ ...legacy, ...under('pre.', { command: 'new' }) }), { command: ['new'], container: 'db' });
  t.equal(read(legacy, 'post'), undefined);
});

t.test('a command is a JSON list, or one word', async (t) => {
  t.same(pre({ command: '["sh", "-c", "a b", null]' }).command, ['sh', '-c', 'a b', '']);
  t.same(pre({ command: 'sync /data' }).command, ['sync /data']);
  for (const command of ['[]', "['sh']", '["sleep", 1]', '["sh"'])
    t.match(pre({ command }).problem, 'pre.hook.backup.velero.io/command is not a JSON list', command);
});

t.test('a bad container fails the hook; a bad timeout or on-error gives way to the default', async (t) => {
  t.equal(pre({ container: 'sidecar' }).problem, undefined);
  for (const container of ['init', 'other']) t.match(pre({ container }).problem, `"${container}" is not a container`);
  t.match(pre({ timeout: '60', 'on-error': 'continue' }), {
    onError: 'Fail',
    timeoutMs: 30_000,
    problem: undefined,
    warnings: [/on-error "continue"/, /timeout "60"/],
  });
});
