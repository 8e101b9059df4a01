import type { JSX } from 'preact';
import type { Calls } from '../../ctl/console/protocol.ts';
import { useCall } from '../hooks.ts';
import { Failure, Loading } from '../parts.tsx';

/** Names what an action would remove, in the words of the command line. */
export function Losses(request: Calls['losses']['request']): JSX.Element {
  const { value, error } = useCall('losses', request);
  if (error !== undefined) return <Failure text={error} />;
  if (value === undefined) return <Loading>Checking what is lost…</Loading>;
  return (
    <>
      {value.losses.map((loss) => (
        <p key={loss}>
          <b>Warning:</b> {loss}.
        </p>
      ))}
    </>
  );
}
