/** How long one request may keep a turn of the event loop: everybody else waits for that long, and a write takes several turns. */
export const turnMs = 0.5;
/** How many items are looked at between two looks at the clock. */
const glanceEvery = 16;

export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Visits all items, however many they are, while others are served in between. A few are visited at once. */
export async function inTurns<T>(items: readonly T[], visit: (item: T) => void): Promise<void> {
  let began = performance.now();
  for (let i = 0; i < items.length; i++) {
    if (i % glanceEvery === glanceEvery - 1 && performance.now() - began >= turnMs) {
      await nextTurn();
      began = performance.now();
    }
    visit(items[i]!);
  }
}

let waiting: (() => void)[] = [];
let isWorking = false;

/** As `setImmediate`, for what thousands may ask for at once: tasks run in their order, over as many turns as they need. They must not throw. */
export function inComingTurn(task: () => void): void {
  waiting.push(task);
  if (!isWorking) void workOff();
}

async function workOff(): Promise<void> {
  isWorking = true;
  try {
    while (waiting.length > 0) {
      await nextTurn();
      const tasks = waiting;
      waiting = [];
      await inTurns(tasks, (task) => task());
    }
  } finally {
    isWorking = false;
  }
}
