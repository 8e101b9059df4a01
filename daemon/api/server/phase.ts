/** How far the API server has come between its start and its stop. `/readyz` reports it. */
export class Phase {
  isStopping = false;
  #bootstrap: PromiseWithResolvers<void> | undefined = Promise.withResolvers();

  /** Resolves when the server has bootstrapped, and is undefined from then on. */
  get bootstrap(): Promise<void> | undefined {
    return this.#bootstrap?.promise;
  }

  endBootstrap(): void {
    this.#bootstrap?.resolve();
    this.#bootstrap = undefined;
  }
}
