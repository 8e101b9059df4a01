import { k3sHostNotes } from '../../installation/k3s-host.ts';
import type { Finding } from './finding.ts';

/** The files and variables of this machine's k3s that `balsactl install` does not take over. */
export function hostFindings(): Finding[] {
  const notes = k3sHostNotes();
  const subjectsOf = (areVital: boolean): string[] =>
    notes.filter(({ isVital = false }) => isVital === areVital).map(({ source, reason }) => `${source}: ${reason}`);
  const wayOut = 'as each line says';
  return [
    {
      id: 'refused-on-host',
      severity: 'fails',
      what: 'Balsa does not start with these settings of this machine',
      wayOut,
      subjects: subjectsOf(true),
    },
    {
      id: 'ignored-on-host',
      severity: 'attention',
      what: 'These files and settings of this machine have no effect in Balsa',
      wayOut,
      subjects: subjectsOf(false),
    },
  ];
}
