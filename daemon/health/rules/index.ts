import type { ObjectRule, ServerRule } from '../rule.ts';

export const objectRules: readonly ObjectRule[] = [];

export const serverRules: readonly ServerRule[] = [];
