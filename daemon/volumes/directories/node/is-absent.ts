import { isApiError } from '../../../apimachinery/api-error.ts';

/** The API answers a node with Forbidden both for a missing volume and for another node's. */
export const isAbsent = (error: unknown): boolean => isApiError(error, 'NotFound') || isApiError(error, 'Forbidden');
