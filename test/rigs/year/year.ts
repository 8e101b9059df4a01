// Does each chore on both systems at once, so that a busy machine slows both, and collects the findings.
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { figure, printHeader, printRow } from '../../bench/common/markdown.ts';
import { log } from '../program.ts';
import type { Balsa } from './balsa.ts';
import type { Chore } from './chore.ts';
import type { Inbox } from './inbox.ts';
import { compare, judgeDisturbance, judgeMessages, type Outcome } from './judge.ts';
import { applications, type Stack } from './stack.ts';
import { renewConnections, runTrial, type Trial, writeTimeline } from './trial.ts';

const describe = ({ outcomes }: Trial): string =>
  outcomes
    .filter(({ longestOutageMs }) => longestOutageMs > 0)
    .map(({ application, longestOutageMs }) => `${application} ${Math.round(longestOutageMs / 1000)}`)
    .join(', ') || 'none';

/** The guide lets an outage that begins again and again stay open, and a warning may well outlast its chore. */
async function awaitAllClear({ open }: Inbox): Promise<string[]> {
  const outages = () => [...open.values()].filter(({ level, flapping }) => level === 'down' && !flapping);
  await eventually('the all-clear', () => outages().length === 0, 200_000).catch(() => undefined);
  const left = outages();
  for (const { id } of left) open.delete(id);
  return left.map(({ id }) => `no all-clear for ${id}`);
}

export class Year {
  readonly findings: string[] = [];
  readonly #balsa: Stack<Balsa>;
  #kubernetes: Stack | undefined;
  /** By application, of the chores that both systems have done. */
  readonly #downtimeMs = { Balsa: new Map<string, number>(), Kubernetes: new Map<string, number>() };
  #judgedMessages = 0;

  constructor(balsa: Stack<Balsa>, kubernetes: Stack | undefined) {
    this.#balsa = balsa;
    this.#kubernetes = kubernetes;
  }

  /** A slow installation may have sent true messages, which belong to no chore. */
  async begin(): Promise<void> {
    const { inbox } = this.#balsa.cluster;
    this.findings.push(...(await awaitAllClear(inbox)));
    this.#judgedMessages = inbox.messages.length;
  }

  /** Returns false if Balsa has not recovered, so that no further chore can follow. */
  async run(chore: Chore, number: number): Promise<boolean> {
    const [balsa, kubernetes] = [this.#balsa, this.#kubernetes];
    log(`chore ${number}: ${chore.title}`);
    await chore.prepare?.();
    const began = Date.now();
    const trialOn = (stack: Stack) =>
      runTrial(stack, chore, () => ('run' in chore ? chore.run(stack).then(() => undefined) : chore.runOnBalsa(balsa)))
        .then((trial) => renewConnections(stack).then(() => trial))
        .catch(errorMessage);
    const [ours, theirs] = await Promise.all([
      trialOn(balsa),
      kubernetes && 'run' in chore ? trialOn(kubernetes) : undefined,
    ]);

    if (typeof ours !== 'string') log(`  seconds down on Balsa: ${describe(ours)}`);
    if (typeof theirs === 'object')
      log([`  seconds down on Kubernetes: ${describe(theirs)}`, ...theirs.harms].join('; '));
    const findings =
      typeof ours === 'string'
        ? [ours]
        : await this.#judge(chore, ours, typeof theirs === 'object' ? theirs : undefined);
    if (typeof theirs === 'string') {
      findings.push(`Kubernetes has not recovered, so the later chores are not compared: ${theirs}`);
      this.#kubernetes = undefined;
    }

    for (const finding of findings) {
      log(`  FINDING: ${finding}`);
      this.findings.push(`chore ${number}, ${chore.title}: ${finding}`);
    }
    for (const stack of kubernetes ? [balsa, kubernetes] : [balsa]) {
      await writeTimeline(stack, `chore-${number}`, began);
      for (const host of findings.length > 0 ? stack.site.hosts : []) await stack.site.saveJournal(host);
    }
    return typeof ours !== 'string';
  }

  async #judge(chore: Chore, ours: Trial, theirs: Trial | undefined): Promise<string[]> {
    const { inbox, replicatesVolumes } = this.#balsa.cluster;
    const findings = [...ours.harms, ...(await awaitAllClear(inbox))];
    const messages = inbox.messages.slice(this.#judgedMessages);
    this.#judgedMessages = inbox.messages.length;
    for (const { problems } of messages) log(`  a message: ${problems.map(({ id }) => id).join(', ')}`);
    const isKnown = (name: string) =>
      [...inbox.open.values()].some(({ level, text }) => level === 'down' && text.includes(name));
    findings.push(...judgeMessages(chore, ours.outcomes, messages, isKnown));

    for (const [index, outcome] of ours.outcomes.entries()) {
      findings.push(...judgeDisturbance(chore, outcome));
      const upstream = theirs?.outcomes[index];
      if (upstream === undefined) continue;

      const hasClaim = applications.some(({ name, storage }) => name === outcome.application && storage === 'claim');
      findings.push(...compare(chore, outcome, upstream, replicatesVolumes && hasClaim));
      if (chore.parks === undefined) this.#addDowntime({ Balsa: outcome, Kubernetes: upstream });
    }
    return findings;
  }

  #addDowntime(outcomes: Record<'Balsa' | 'Kubernetes', Outcome>): void {
    for (const [system, { application, downtimeMs }] of Object.entries(outcomes)) {
      const sums = this.#downtimeMs[system as keyof typeof outcomes];
      sums.set(application, (sums.get(application) ?? 0) + downtimeMs);
    }
  }

  /** Each chore has a tolerance, but their sum has none. */
  end(): void {
    const { Balsa, Kubernetes } = this.#downtimeMs;
    if (Balsa.size === 0) return;
    const row = (title: string, read: (sums: Map<string, number>) => number) =>
      printRow([title, ...[Balsa, Kubernetes].map((sums) => figure(read(sums) / 1000))]);
    printHeader(['seconds of downtime, without parking', 'Balsa', 'Kubernetes']);
    for (const name of Balsa.keys()) row(name, (sums) => sums.get(name)!);
    const total = (sums: Map<string, number>): number => [...sums.values()].reduce((sum, ms) => sum + ms);
    row('all', total);
    if (total(Balsa) > total(Kubernetes)) this.findings.push('the whole year: more downtime than on Kubernetes');
  }
}
