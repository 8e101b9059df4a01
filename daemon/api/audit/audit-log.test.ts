import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { until } from '../../lib/testing/eventually.ts';
import { parseRequest } from '../filters/request-info.ts';
import { openAuditLog } from './audit-log.ts';
import { parseAuditPolicy } from './policy.ts';

const policyText = '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}';

async function lostEvents(): Promise<number> {
  return (await metrics.getSingleMetric('apiserver_audit_error_total')!.get()).values[0]?.value ?? 0;
}

t.test('the log is opened again after a write has failed', async (t) => {
  const path = join(t.testdir(), 'audit.log');
  symlinkSync('/dev/full', path);
  const logger = createLogger('test', 'silent');
  const errors: unknown[] = [];
  t.capture(logger, 'error', ({ err }: { err: unknown }) => errors.push(err));
  let now = 0;
  t.capture(performance, 'now', () => now);
  const log = openAuditLog(parseAuditPolicy(policyText, 'policy.yaml', t.fail), path, logger);
  const record = (url: string) => log.beginInProcess(parseRequest('GET', url)!, url, { name: 'a', groups: [] }, {});

  record('/full');
  await until(() => errors.length === 1);
  now += 6000;
  record('/still-full');
  await until(() => errors.length === 2);
  t.match(errors, [{ code: 'ENOSPC' }, { code: 'ENOSPC' }]);

  rmSync(path);
  writeFileSync(path, '{"cut off');
  record('/too-soon');
  now += 6000;
  record('/written');
  await log.close();
  const [cutOff, line, ...rest] = readFileSync(path, 'utf8').split('\n');
  t.same([cutOff, JSON.parse(line!).requestURI, rest], ['{"cut off', '/written', ['']]);
  t.equal(await lostEvents(), 3);
});
