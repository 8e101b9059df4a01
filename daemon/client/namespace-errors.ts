import { isApiError } from '../apimachinery/api-error.ts';

/** The namespace is being deleted: creating in it can only fail, and is not worth an event or a retry. */
export function isNamespaceTerminating(error: unknown): boolean {
  return isApiError(error) && error.causes.some((cause) => cause.reason === 'NamespaceTerminating');
}

/** The namespace is being deleted or is gone, which is nothing to warn of. */
export function isNamespaceDeleted(error: unknown): boolean {
  return (
    isNamespaceTerminating(error) || (isApiError(error, 'NotFound') && error.status.details?.kind === 'namespaces')
  );
}
