import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { checkConditions } from './checks/conditions.ts';
import { checkFinalizers } from './checks/finalizers.ts';
import type { Facts } from './facts.ts';
import { type Check, firstOf } from './walk.ts';

export const checkObject: Check<KubernetesObject> = firstOf(checkFinalizers, checkConditions);

export const stateOf = (object: KubernetesObject, _facts: Facts): string =>
  object.metadata?.deletionTimestamp ? 'being deleted' : '';
