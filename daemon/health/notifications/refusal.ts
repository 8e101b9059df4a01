/** The receiver has refused this message, and may accept another. */
export class Refusal extends Error {}

/** The receiver takes no message for a while. */
export class RateLimited extends Error {
  readonly retryAfterMs: number;

  constructor(message: string, retryAfterMs: number) {
    super(message);
    this.retryAfterMs = retryAfterMs;
  }
}

/** Some recipients have the message, so it must not be sent again. */
export class PartlyDelivered extends Error {}
