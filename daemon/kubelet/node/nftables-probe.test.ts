import t from 'tap';
import { kernelOptionAdvice, missingNftablesOption, serviceProbes } from './nftables-probe.ts';

const kernelRefusing = (pattern, message) => async (commands) => (pattern.test(commands) ? message : undefined);

t.test('the missing option is named', async (t) => {
  const unsupported = 'Error: Could not process rule: Operation not supported';
  const families = await missingNftablesOption(kernelRefusing(/add table/, unsupported));
  t.equal(
    kernelOptionAdvice(families),
    "boot a kernel with CONFIG_NF_TABLES_IPV4, such as the distribution's standard one",
  );

  const absent = 'Error: Could not process rule: No such file or directory';
  const masquerading = await missingNftablesOption(kernelRefusing(/masquerade/, absent));
  t.match(
    kernelOptionAdvice(masquerading),
    /^run modprobe -a nft_masq; if that fails, boot a kernel with CONFIG_NFT_MASQ,/,
  );
});

t.test('a kernel without nftables, and one without an option for Services', async (t) => {
  const noTables = kernelRefusing(/./, 'netlink: Error: cache initialization failed: Invalid argument');
  t.match(await missingNftablesOption(noTables), { option: 'CONFIG_NF_TABLES' });

  const noNumgen = kernelRefusing(/numgen/, 'Error: Could not process rule: No such file or directory');
  t.equal(await missingNftablesOption(noNumgen), undefined, 'the pod network works');
  t.match(await missingNftablesOption(noNumgen, serviceProbes), { option: 'CONFIG_NFT_NUMGEN' });
});

t.test('a probe that cannot run blames no kernel', async (t) => {
  for (const message of ['unshare: failed to execute nft: No such file or directory', 'unshare timed out'])
    t.equal(await missingNftablesOption(async () => message), undefined, message);
  t.equal(await missingNftablesOption(async () => undefined), undefined);
});
