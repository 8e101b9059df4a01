/** The text of whatever was thrown: an Error's message, or any other value as a string. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** For `catch`: returns `fallback` if a file does not exist, and throws any other error again. */
export const ifMissing =
  <T>(fallback: T) =>
  (error: unknown): T => {
    if ((error as { code?: unknown }).code === 'ENOENT') return fallback;
    throw error;
  };
