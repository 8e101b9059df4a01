import { randomUUID } from 'node:crypto';
import type { ControlClient } from '../client/services.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { applyUndo, planUndo, type UndoApi, type UndoPlan, undoApi, undoBackups } from '../undo/index.ts';
import { diffText } from './changes.ts';
import type { Review } from './protocol.ts';

const maxPlans = 8;

/** Keeps the plans that pages are reviewing, so that what is applied is what was shown. */
export class UndoReviews {
  readonly #api: UndoApi;
  readonly #plans = new Map<string, UndoPlan>();

  constructor(client: ControlClient) {
    this.#api = undoApi(client, undoBackups(client));
  }

  async review(reference: ObjectReference, revision: number | undefined): Promise<Review> {
    const plan = await planUndo(this.#api, reference, revision === undefined ? undefined : { revision });
    const { changes, notes: warnings, undoes } = plan.preview;
    if (changes.length === 0) return { diffs: [], warnings };
    const precondition = randomUUID();
    this.#plans.set(precondition, plan);
    for (const key of [...this.#plans.keys()].slice(0, -maxPlans)) this.#plans.delete(key);
    const diffs = changes.map(({ object, action, diff }) => ({
      title: `${action === 'create' ? 'Create' : 'Change'} ${object}`,
      lines: diffText(diff, object.startsWith('secret/')),
    }));
    const author = [...new Set([undoes?.manager, undoes?.user])].filter(Boolean).join(' as ');
    const summary = `Back to revision ${plan.preview.revision}${undoes && author ? `, before it was ${undoes.type.toLowerCase()} by ${author}` : ''}.`;
    return { summary, diffs, warnings, precondition };
  }

  async apply(precondition: string): Promise<string> {
    const plan = this.#plans.get(precondition);
    if (plan === undefined)
      throw new Error('Not restored: the review has expired. Check the new diff, and confirm again.');
    this.#plans.delete(precondition);
    const results = await Array.fromAsync(applyUndo(this.#api, plan));
    const notes = results.flatMap((result) => result.notes);
    const failures = results
      .filter(({ outcome }) => outcome === 'failed')
      .map(({ object, error }) => `${object}: ${error}`);
    if (failures.length > 0) throw new Error(`Not restored: ${[...failures, ...notes].join('; ')}`);
    return [`${plan.preview.object} restored to revision ${plan.preview.revision}`, ...notes].join('; ');
  }
}
