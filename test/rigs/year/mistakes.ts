// The owner's mistakes, each with its way back by the manual. Kubernetes has no way back, so only Balsa gets them.
import { setTimeout as delay } from 'node:timers/promises';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import type { Random } from '../simulation/random.ts';
import type { Balsa } from './balsa.ts';
import type { Draw } from './chore.ts';
import { helmReleases, type Stack } from './stack.ts';
import { awaitRollout, drawTag, running, setImage, withClaims, workloadOf } from './workloads.ts';

/** A StatefulSet or a DaemonSet deletes its pod before it creates the next. The bad releases mistype their tags. */
const deployments = running.filter(({ kind }) => kind === 'Deployment');
const withAnyClaim = running.filter(({ storage }) => storage?.endsWith('claim'));

/** An owner may notice at once, while the volume is still being deleted, or only when everything is gone. */
const drawSecondsToNotice = (random: Random): number => random.pick([0, 5, 30]);

export const mistypeTag: Draw = (random) => {
  const [application, tag] = [random.pick(deployments), drawTag(random)];
  const seconds = random.pick([20, 40]);
  return {
    title: `mistake: a mistyped tag for ${application.name}, undone after ${seconds} s`,
    mayNotify: true,
    goesUnnoticed: true,
    async runOnBalsa(stack) {
      await setImage(stack, application, tag);
      await delay(seconds * 1000);
      await stack.site.kubectl(`rollout undo ${workloadOf(application)}`);
      await awaitRollout(stack, application);
      return undefined;
    },
  };
};

export const deleteClaim: Draw = (random) => {
  const [{ name }, seconds] = [random.pick(withAnyClaim), drawSecondsToNotice(random)];
  return {
    title: `mistake: delete the claim of ${name}, undone after ${seconds} s`,
    mayNotify: true,
    async runOnBalsa({ cluster, site }) {
      // A claim stays until no pod uses it.
      await site.kubectl(`delete pvc data --namespace=${name} --wait=false`);
      await site.kubectl(`delete pods --all --namespace=${name}`);
      await site.kubectl(`wait pvc/data --namespace=${name} --for=delete --timeout=5m`);
      await delay(seconds * 1000);
      await cluster.balsactl(`undo pvc/data -n ${name} --yes`);
      return undefined;
    },
  };
};

export const deleteNamespace: Draw = (random) => {
  const [{ name }, seconds] = [random.pick(withAnyClaim), drawSecondsToNotice(random)];
  return {
    title: `mistake: delete the namespace of ${name}, undone after ${seconds} s`,
    mayNotify: true,
    async runOnBalsa({ cluster, site }) {
      await site.kubectl(`delete namespace ${name}`);
      await delay(seconds * 1000);
      await cluster.balsactl(`undo namespace/${name} --yes`);
      return undefined;
    },
  };
};

export const uninstallRelease: Draw = (random) => {
  const [{ name }, seconds] = [random.pick(helmReleases), drawSecondsToNotice(random)];
  return {
    title: `mistake: uninstall the release of ${name}, undone after ${seconds} s`,
    mayNotify: true,
    async runOnBalsa({ cluster, site }) {
      await site.helm(`uninstall ${name} --namespace=${name}`);
      await delay(seconds * 1000);
      await cluster.balsactl(`undo release/${name} -n ${name} --yes`);

      const { status } = JSON.parse(await site.helm(`status ${name} --namespace=${name} -o json`)).info;
      if (status !== 'deployed') throw new Error(`helm calls the release ${status}`);
      return undefined;
    },
  };
};

/** Replaces the files of an application's claim. Returns the entry of the trash that has the replaced files. */
async function restore({ cluster }: Stack<Balsa>, namespace: string, source: string): Promise<string> {
  const before = await cluster.trashOf(namespace);
  await cluster.balsactl(`volume restore data -n ${namespace} ${source} --yes`);
  const added = (await cluster.trashOf(namespace)).filter((entry) => !before.includes(entry));
  if (added.length !== 1) throw new Error(`the restore has put ${added.length} entries into the trash`);
  return added[0]!;
}

export const restoreWrongBackup: Draw = (random) => {
  const { name } = random.pick(withClaims);
  return {
    title: `mistake: restore the wrong backup of ${name}`,
    mayNotify: true,
    async runOnBalsa(stack) {
      await stack.cluster.balsactl(`volume backup data -n ${name}`);
      const [{ id }] = JSON.parse(await stack.cluster.balsactl(`volume backups data -n ${name} -o json`));
      await delay(3000);

      const since = Date.now();
      const rightFiles = await restore(stack, name, `--backup ${id}`);
      await stack.awaitAnswers();
      const wrongFiles = await restore(stack, name, `--from-trash ${rightFiles}`);
      await stack.awaitAnswers();

      // The application has also acknowledged writes to the wrong files. Nothing can merge those, but the owner must be
      // able to read them. So the owner keeps the clients away, and has a look.
      const users = stack.watched.filter(({ application }) => stack.partsOf(application).includes(name));
      const foundInTrash = await stack.withoutWrites(users, async () => {
        const latestFiles = await restore(stack, name, `--from-trash ${wrongFiles}`);
        const read = () => Promise.all(users.map(({ client }) => client.storedIds()));
        const stored = await eventuallySucceeds('the wrong files are read', read, 180_000, 1000);
        await restore(stack, name, `--from-trash ${latestFiles}`);
        return new Set(stored.flatMap((ids) => ids ?? []));
      });
      return { applications: [name], since, foundInTrash };
    },
  };
};
