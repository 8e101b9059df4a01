import { Counter } from 'prom-client';
import { metrics } from '../../lib/metrics/metrics.ts';
import type { AuditDecision } from './policy.ts';

const events = new Counter({
  name: 'apiserver_audit_event_total',
  help: 'Audit records that have been made.',
  registers: [metrics],
});

const levels = new Counter({
  name: 'apiserver_audit_level_total',
  help: 'Requests, by the level that the audit policy gave them.',
  labelNames: ['level'],
  registers: [metrics],
});

const errors = new Counter({
  name: 'apiserver_audit_error_total',
  help: 'Audit records that could not be written, by where they should have gone.',
  labelNames: ['plugin'],
  registers: [metrics],
});

export const countEvent = (): void => events.inc();
export const countLevel = ({ level }: AuditDecision): void => levels.inc({ level });
export const countLostEvent = (): void => errors.inc({ plugin: 'log' });
