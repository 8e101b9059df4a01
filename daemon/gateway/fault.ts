/** Why a condition is False. */
export interface Fault {
  readonly reason: string;
  readonly message: string;
}

export const isFault = (value: unknown): value is Fault =>
  typeof value === 'object' && value !== null && 'reason' in value;
