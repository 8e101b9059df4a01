import t from 'tap';
import { diagnosisType } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Pod, PodCondition } from '../../apimachinery/types/core-v1.ts';
import { type CurrentSandbox, RecurringCrashes } from './recurring-crashes.ts';

const minute = 60_000;
const start = Date.parse('2026-01-01T00:00:00Z');
const timeText = (ms: number): string => new Date(ms).toISOString();

/** A pod whose one container is restarted at once after each run. */
class App {
  now = start;
  sandbox: CurrentSandbox = { createdAt: start, isReplacement: false };
  conditions: PodCondition[] = [];
  #runs = 0;
  #lastState = {};
  #diagnoses: PodCondition[] = [];
  #crashes = new RecurringCrashes(this.#pod(false));

  #pod(ready: boolean): Pod {
    const status = { name: 'web', containerID: `run-${this.#runs}`, ready, lastState: this.#lastState };
    return {
      metadata: {},
      spec: { containers: [{ name: 'web' }] },
      status: { phase: 'Running', conditions: [...this.conditions, ...this.#diagnoses], containerStatuses: [status] },
    } as never;
  }

  wait(ms: number, ready = true): string | undefined {
    this.now += ms;
    this.conditions = this.#crashes.update(this.#pod(ready), this.sandbox, this.now);
    return this.conditions[0]?.reason;
  }

  /** Returns the reason of the condition after the last of the runs. */
  run(times: number, ms: number, { ready = true, isKilled = false, ...ending }: Record<string, unknown> = {}) {
    for (let count = 0; count < times; count++) {
      const startedAt = timeText(this.now);
      this.wait(ms, ready === true);
      const finishedAt = timeText(this.now);
      const type = diagnosisType('KilledByProbe', 'web');
      const message = 'livenessProbe: fails\nmend it';
      if (isKilled) this.#diagnoses = [{ type, status: 'True', message, lastTransitionTime: finishedAt }];
      this.#lastState = {
        terminated: { containerID: `run-${this.#runs++}`, exitCode: 1, startedAt, finishedAt, ...ending },
      };
      this.wait(0, false);
    }
    return this.conditions[0]?.reason;
  }

  restartKubelet(): void {
    this.#crashes = new RecurringCrashes(this.#pod(true));
  }
}

t.test('the third crash within an hour sets the condition, with the way in which the run ended', async (t) => {
  t.equal(new App().run(2, minute), undefined);
  t.equal(new App().run(3, minute), 'Error');
  t.equal(new App().run(3, 25 * minute, { exitCode: 137, reason: 'OOMKilled' }), 'OOMKilled');
  t.equal(new App().run(3, minute, { exitCode: 0, isKilled: true }), 'KilledByProbe');
});

t.test('other restarts set none', async (t) => {
  t.equal(new App().run(9, 40 * minute), undefined, 'rare crashes');
  t.equal(new App().run(9, minute, { exitCode: 0 }), undefined, 'a program that ends in order to run again');
  t.equal(new App().run(9, minute, { ready: false }), undefined, 'runs that never were ready');
  t.equal(new App().run(9, 2000), undefined, 'failed starts');

  const rebooted = new App();
  rebooted.sandbox = { createdAt: start, isReplacement: true };
  t.equal(rebooted.run(6, minute), undefined, 'the first five minutes after a reboot');
  t.equal(rebooted.run(1, minute), 'Error', 'but not the crashes after them');
});

t.test('the condition stays unchanged between crashes, and ends some time after the last', async (t) => {
  const app = new App();
  app.run(3, 8 * minute);
  const { conditions } = app;
  app.run(1, 20 * minute);
  app.run(1, minute);
  t.equal(app.wait(55 * minute), 'Error');
  t.strictSame(app.conditions, conditions);
  t.equal(app.wait(6 * minute), undefined);
  t.equal(app.run(2, minute), undefined, 'it takes three new crashes');
});

t.test('the condition outlives the kubelet, and still ends', async (t) => {
  const app = new App();
  app.run(3, minute);
  app.restartKubelet();
  t.equal(app.wait(9 * minute), 'Error');
  t.equal(app.wait(2 * minute), undefined);
});
