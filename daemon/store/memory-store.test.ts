import t from 'tap';
import { MemoryStore } from './memory-store.ts';
import { storeContract } from './testing/store-contract.ts';

await storeContract(t, async () => {
  const store = new MemoryStore();
  return { store, stop: () => store.stop() };
});
