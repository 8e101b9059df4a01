import type { Status, StatusCause } from './types/meta-v1.ts';

/** `reason` values of `metav1.Status` and the HTTP code each is answered with. */
export const statusReasons = {
  BadRequest: 400,
  Unauthorized: 401,
  Forbidden: 403,
  NotFound: 404,
  MethodNotAllowed: 405,
  NotAcceptable: 406,
  AlreadyExists: 409,
  Conflict: 409,
  Gone: 410,
  Expired: 410,
  RequestEntityTooLarge: 413,
  UnsupportedMediaType: 415,
  Invalid: 422,
  TooManyRequests: 429,
  InternalError: 500,
  ServiceUnavailable: 503,
  ServerTimeout: 504,
  Timeout: 504,
} as const;

export type StatusReason = keyof typeof statusReasons | '';

/** `balsa/sdk` and `balsa/testing` are bundles with a copy of the class each. */
const brand = Symbol.for('balsa.ApiError');

/** A failed API request: thrown on both sides of the API, and sent over it as a `Status`. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly status: Status;

  static {
    Object.defineProperty(ApiError.prototype, brand, { value: true });
    Object.defineProperty(ApiError, Symbol.hasInstance, {
      value(this: typeof ApiError, value: object): boolean {
        // A user's subclass inherits this method.
        return this === ApiError ? brand in Object(value) : Object.prototype.isPrototypeOf.call(this.prototype, value);
      },
    });
  }

  constructor(status: Status) {
    super(status.message ?? status.reason ?? 'unknown error');
    this.status = status;
  }

  get code(): number {
    return this.status.code ?? 500;
  }

  get reason(): string {
    return this.status.reason ?? '';
  }

  get causes(): readonly StatusCause[] {
    return this.status.details?.causes ?? [];
  }
}

export function apiError(reason: StatusReason, message: string, details?: Status['details'], code?: number): ApiError {
  return new ApiError({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message,
    ...(reason === '' ? {} : { reason }),
    ...(details === undefined ? {} : { details }),
    code: code ?? (reason === '' ? 500 : statusReasons[reason]),
  });
}

/** True when `error` is an ApiError of that reason. */
export function isApiError(error: unknown, reason?: StatusReason): error is ApiError {
  return error instanceof ApiError && (reason === undefined || error.reason === reason);
}

/** Whether a write that said which object it meant, by its uid, came too late: the object is gone, or another has its name. */
export function isTooLate(error: unknown): error is ApiError {
  if (isApiError(error, 'NotFound') || isApiError(error, 'Conflict')) return true;
  return isApiError(error, 'Invalid') && error.causes.some(({ field }) => field === 'metadata.uid');
}

/** Whether an admission webhook denied a write, or could not be asked. Only the message tells. */
export function isRefusedByWebhook(error: unknown): error is ApiError {
  return isApiError(error) && /^(Internal error occurred: failed calling|admission) webhook "/.test(error.message);
}

/** The result of a request; undefined when its object does not exist. */
export async function unlessNotFound<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isApiError(error, 'NotFound')) return undefined;
    throw error;
  }
}

/** Returns undefined if the object to be created exists. */
export const unlessAlreadyExists = <T>(request: Promise<T>): Promise<T | undefined> =>
  request.catch((error: unknown) => (isApiError(error, 'AlreadyExists') ? undefined : Promise.reject(error)));

/** For a reference that a pod may mark `optional`: only such an object may be missing. */
export const unlessOptional = <T>(optional: boolean | undefined, request: Promise<T>): Promise<T | undefined> =>
  optional === true ? unlessNotFound(request) : request;
