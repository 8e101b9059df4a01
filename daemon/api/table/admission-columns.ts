import { formatLabelSelector } from '../../apimachinery/label-selector.ts';
import type {
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  MutatingWebhookConfiguration,
  ParamKind,
  ParamRef,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
  ValidatingWebhookConfiguration,
} from '../../apimachinery/types/admissionregistration-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, integer, nameColumn, text } from './column.ts';

export const webhookColumns: readonly Column<ValidatingWebhookConfiguration | MutatingWebhookConfiguration>[] = [
  nameColumn,
  integer('Webhooks', ({ webhooks }) => webhooks?.length ?? 0),
  ageColumn,
];

const paramKind = (kind: ParamKind | undefined) =>
  kind === undefined ? '<unset>' : `${kind.apiVersion ?? ''}/${kind.kind ?? ''}`;

export const validatingPolicyColumns: readonly Column<ValidatingAdmissionPolicy>[] = [
  nameColumn,
  integer('Validations', ({ spec }) => spec?.validations?.length ?? 0),
  text('ParamKind', ({ spec }) => paramKind(spec?.paramKind)),
  ageColumn,
];

export const mutatingPolicyColumns: readonly Column<MutatingAdmissionPolicy>[] = [
  nameColumn,
  integer('Mutations', ({ spec }) => spec?.mutations?.length ?? 0),
  text('ParamKind', ({ spec }) => paramKind(spec?.paramKind)),
  ageColumn,
];

function paramRef(reference: ParamRef | undefined): string {
  if (reference === undefined) return '<unset>';
  if (reference.name) return `${reference.namespace || '*'}/${reference.name}`;
  return reference.selector === undefined ? '<unset>' : formatLabelSelector(reference.selector);
}

export const policyBindingColumns: readonly Column<
  ValidatingAdmissionPolicyBinding | MutatingAdmissionPolicyBinding
>[] = [
  nameColumn,
  text('PolicyName', ({ spec }) => spec?.policyName ?? ''),
  text('ParamRef', ({ spec }) => paramRef(spec?.paramRef)),
  ageColumn,
];
