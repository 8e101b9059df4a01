/** All random choices of a test come from this positive number. It is 1, except in the full run and with `--seed`. */
export const seed = Number(process.env['BALSA_TEST_SEED'] ?? 1);
