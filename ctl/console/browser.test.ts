import t from 'tap';
import { browserProgram, openBrowser } from './browser.ts';

t.test('a browser is opened only on the desktop of the user', async (t) => {
  const cases = [
    [{}, undefined],
    [{ DISPLAY: ':0' }, 'xdg-open'],
    [{ WAYLAND_DISPLAY: 'wayland-0' }, 'xdg-open'],
    [{ DISPLAY: ':0', SUDO_USER: 'ada' }, undefined],
    [{ DISPLAY: ':10', SSH_CONNECTION: '192.0.2.1 1 192.0.2.2 22' }, undefined],
    [{ BROWSER: 'firefox', SUDO_USER: 'ada' }, 'firefox'],
  ];
  for (const [environment, program] of cases) t.equal(browserProgram(environment, 'linux'), program);
});

t.test('one that does not start is reported', async (t) => {
  const failure = (program) =>
    new Promise((resolve) => t.teardown(openBrowser(program, 'http://127.0.0.1:1/', resolve)));
  // The child does not keep a process alive.
  const alive = setInterval(() => {}, 1000);
  t.teardown(() => clearInterval(alive));
  t.match(await failure('/no/such/browser'), /ENOENT/);
  t.match(await failure('false'), /exit code 1/);
});
