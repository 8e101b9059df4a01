import { inclusiveRange } from '../../../apimachinery/name-syntax.ts';
import { type Errors, invalid } from '../field-error.ts';

const userIdMessage = inclusiveRange(0, 2_147_483_647);

/** Validates the ID of a user or a group. */
export function validateId(id: number | undefined, field: string, errors: Errors): void {
  if (id !== undefined && (id < 0 || id > 0x7fffffff)) invalid(errors, field, id, userIdMessage);
}
