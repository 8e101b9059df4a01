import t, { type Test } from 'tap';
import { configFromArguments } from '../../config/config.ts';
import { writeMembership } from '../../data-directory/membership-file.ts';
import { createLogger } from '../../lib/logger.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { learnDualStackRanges } from './dual-stack.ts';
import { joinedCluster } from './join-client.ts';

const logger = createLogger('test', 'silent');
const dual = { podCidr: '10.244.0.0/16,fd00:1::/56', serviceCidr: '10.96.0.0/12,fd00:2::/112' };

/** The ranges that a joined node starts with, after `meanwhile`. */
async function rangesOf(t: Test, flags: string[], meanwhile: (dataDir: string) => void = () => {}) {
  const dataDir = temporaryDirectory(t);
  const given = ['--data-dir', dataDir, '--node-name', 'n1', '--node-ip', '10.9.8.1'];
  const { podCidr, nodeCidrMaskSize, serviceCidr, nodePortRange, clusterDomain, clusterDns } =
    configFromArguments(given);
  const settings = { podCidr, nodeCidrMaskSize, serviceCidr, nodePortRange, clusterDomain, clusterDns };
  writeMembership(dataDir, {
    role: ['server'],
    nodeName: 'n1',
    nodeIp: '10.9.8.1',
    settings,
    apiServers: ['https://a'],
  });
  meanwhile(dataDir);
  const first = await joinedCluster(configFromArguments([...given, ...flags]), logger);
  t.same((await joinedCluster(configFromArguments(given), logger))?.settings, first?.settings, 'it is kept');
  return { podCidr: first?.settings.podCidr, serviceCidr: first?.settings.serviceCidr };
}

t.test('a joined node takes a second IP family from its flags, or from other servers, and nothing else', async (t) => {
  const single = { podCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/12' };
  t.same(await rangesOf(t, []), single);
  t.same(await rangesOf(t, [`--pod-cidr=${dual.podCidr}`, `--service-cidr=${dual.serviceCidr}`]), dual);
  t.same(await rangesOf(t, ['--pod-cidr=10.7.0.0/16,fd00:1::/56', `--service-cidr=${dual.serviceCidr}`]), single);
  t.same(await rangesOf(t, [], (dataDir) => learnDualStackRanges(dataDir, dual, logger)), dual);
  t.same(
    await rangesOf(t, [], (dataDir) => {
      learnDualStackRanges(dataDir, dual, logger);
      learnDualStackRanges(dataDir, single, logger);
    }),
    dual,
    'a server that has not heard of it yet takes nothing away',
  );
});
