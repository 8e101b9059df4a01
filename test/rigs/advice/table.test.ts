import t from 'tap';
import { actionsIn, printedActions } from './printed-actions.ts';
import { notFollowed, trials } from './table.ts';

t.setTimeout(300_000);

t.test('a message is read for the actions that change something', async (t) => {
  for (const [line, actions] of Object.entries({
    "'run kubectl -n <name> delete pod web --grace-period=0 --force'": ['kubectl delete pod --force --grace-period'],
    "'run balsad leave before --clean, or balsactl node drain a'": ['balsad leave', 'balsactl node drain'],
    "'move it away and reboot'": ['move away', 'reboot'],
    "'see balsactl volume backups, or kubectl get pods'": [],
    '// balsactl undo': [],
  }))
    t.strictSame(actionsIn(line), actions, line);
});

t.test('each action that the source advises has a trial, or a reason in table.ts', async (t) => {
  const printed = printedActions();
  const followed = new Set(Object.values(trials).flatMap(({ actions }) => actions));
  const listed = [...followed, ...Object.keys(notFollowed)];

  t.strictSame(
    [...printed].filter(([action]) => !listed.includes(action)),
    [],
    'the table lacks none',
  );
  t.strictSame(
    listed.filter((action) => !printed.has(action)),
    [],
    'each row is still advised',
  );
  t.strictSame(
    Object.keys(notFollowed).filter((action) => followed.has(action)),
    [],
    'no trial has a reason too',
  );
});
