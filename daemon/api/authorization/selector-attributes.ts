// Selectors as a request has them, and as the requirements of a SubjectAccessReview (KEP-4601). What one form cannot say is left out of it:
// that asks for more than the request does, never for less.

import { escapeFieldValue, FieldSelectorError, parseFieldSelector } from '../../apimachinery/field-selector.ts';
import {
  type LabelOperator,
  labelSelectorMatcher,
  parseLabelSelector,
  SelectorError,
} from '../../apimachinery/label-selector.ts';

export interface SelectorRequirement {
  readonly key: string;
  readonly operator: string;
  readonly values?: string[] | undefined;
}

function orNothing<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    if (error instanceof SelectorError || error instanceof FieldSelectorError) return [];
    throw error;
  }
}

export const fieldRequirements = (selector = ''): SelectorRequirement[] =>
  orNothing(() =>
    parseFieldSelector(selector).requirements.map(({ field, operator, value }) => ({
      key: field,
      operator: operator === '=' ? 'In' : 'NotIn',
      values: [value],
    })),
  );

const labelOperators: Readonly<Partial<Record<LabelOperator, string>>> = {
  '=': 'In',
  '==': 'In',
  in: 'In',
  '!=': 'NotIn',
  notin: 'NotIn',
  exists: 'Exists',
  '!': 'DoesNotExist',
};

export const labelRequirements = (selector = ''): SelectorRequirement[] =>
  orNothing(() =>
    parseLabelSelector(selector).requirements.flatMap(({ key, operator, values }) => {
      const named = labelOperators[operator];
      return named === undefined ? [] : [{ key, operator: named, ...(values.length > 0 && { values: [...values] }) }];
    }),
  );

export const fieldSelectorOf = (requirements: readonly SelectorRequirement[]): string =>
  requirements
    .filter(({ operator, values }) => (operator === 'In' || operator === 'NotIn') && values?.length === 1)
    .map(({ key, operator, values }) => `${key}${operator === 'In' ? '=' : '!='}${escapeFieldValue(values![0]!)}`)
    .join(',');

export const labelSelectorOf = (requirements: readonly SelectorRequirement[]): string =>
  requirements.flatMap((one) => orNothing(() => [labelSelectorMatcher({ matchExpressions: [one] })])).join(',');
