/** How far the API server has come between its start and its stop. `/readyz` reports it. */
export class Phase {
  isStopping = false;
  #release = (): void => {};
  #bootstrap: Promise<void> | undefined = new Promise((resolve) => {
    this.#release = resolve;
  });

  /** Resolves when the server has bootstrapped, and is undefined from then on. */
  get bootstrap(): Promise<void> | undefined {
    return this.#bootstrap;
  }

  endBootstrap(): void {
    this.#bootstrap = undefined;
    this.#release();
  }
}
