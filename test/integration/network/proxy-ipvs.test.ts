import t from 'tap';

const timeout = 900_000;
t.setTimeout(timeout);
const args = ['scripts/test-in-qemu.mjs', '--precompile', 'test/integration/network/lab/ipvs-guest.ts'];
t.spawn(process.execPath, args, { timeout }, "on Debian's kernel");
