import t from 'tap';
import { checkRemainingFlags, configOf } from './apiserver-flags.ts';
import { Flags } from './flags.ts';

function read(line: string) {
  const flags = new Flags(`--cert-dir=/nonexistent ${line}`.split(' '));
  return { config: configOf(flags), ignored: checkRemainingFlags(flags) };
}

t.test('flags are read as Go reads them, with the defaults of kube-apiserver', async (t) => {
  const { config, ignored } = read(
    '--secure-port=1 --secure_port 2  --allow-privileged --service-cluster-ip-range=10.0.0.0/16,fd00::/108 ' +
      '--disable-admission-plugins=ServiceAccount --disable-admission-plugins=Priority,NodeRestriction',
  );
  t.match(config, { apiPort: 2, serviceCidr: '10.0.0.0/16,fd00::/108', authorizationMode: ['AlwaysAllow'] });
  t.same(config.disableAdmissionPlugins, ['ServiceAccount', 'Priority', 'NodeRestriction', 'HelmChartAccess']);
  t.same(ignored, []);
  t.same(read('--enable-admission-plugins=NodeRestriction').config.disableAdmissionPlugins, ['HelmChartAccess']);
});

t.test('a flag that is not honoured is reported or refused', async (t) => {
  t.same(read('-v=4 --feature-gates=A=true --feature-gates=B=false').ignored, [
    '--v=4',
    '--feature-gates=A=true,B=false',
  ]);
  t.throws(() => read('--emulated-version=1.30 --constructor'), /not supported: --emulated-version, --constructor/);
  t.throws(() => read('--allow-privileged=false'), /--allow-privileged can only be true/);
  t.throws(() => read('--enable-admission-plugins=AlwaysDeny'), /--enable-admission-plugins: "AlwaysDeny"/);
  t.throws(() => read('--secure-port=x'), /--secure-port: "x"/);
  t.throws(() => read('word'), /"word" is not a flag/);
});
