import { join } from 'node:path';
import t from 'tap';
import { inheritedProxy, installerEnvironment } from './service-options.ts';

t.test("a first installation takes the proxy of the host's logins", async (t) => {
  const directory = t.testdir({ environment: 'PATH="/bin"\nhttps_proxy="http://host:3128"\n', installed: '' });
  const proxyWith = (options, env) =>
    Object.values(
      inheritedProxy({}, installerEnvironment(join(directory, options), env, join(directory, 'environment'))),
    );
  t.strictSame(proxyWith('absent', {}), ['http://host:3128']);
  t.strictSame(proxyWith('absent', { HTTPS_PROXY: 'http://own:3128' }), ['http://own:3128']);
  t.strictSame(proxyWith('installed', {}), []);
});
