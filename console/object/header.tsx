import type { ComponentChildren, JSX } from 'preact';
import { type Diagnosis, type ObjectView, type Target, withoutGroup } from '../../ctl/console/protocol.ts';
import type { Item } from '../cluster.ts';
import { Badge } from '../parts.tsx';
import { resourcesLink, workloadsLink } from '../route.ts';

interface HeaderProps {
  readonly target: Target;
  readonly object: ObjectView | undefined;
  readonly item: Item | undefined;
  readonly diagnosis: Diagnosis | undefined;
  readonly children: ComponentChildren;
}

/** Only a diagnosis calls an object healthy, and one that found trouble overrules the object's own status. */
function Status({ object, item, diagnosis }: HeaderProps): JSX.Element | null {
  if (object === undefined) return null;
  if (object.terminating) return <Badge health="progressing">Terminating</Badge>;
  if (item?.status)
    return (
      <Badge
        health={diagnosis?.health === 'failing' || diagnosis?.health === 'warning' ? diagnosis.health : item.health}
      >
        {item.status}
      </Badge>
    );
  if (diagnosis === undefined && item !== undefined) return <Badge health="idle">not checked yet</Badge>;
  if (diagnosis === undefined || (item === undefined && diagnosis.causes.length === 0)) return null;
  return <Badge health={diagnosis.health}>{diagnosis.verdict}</Badge>;
}

export function ObjectHeader(props: HeaderProps): JSX.Element {
  const { kind, namespace, name } = props.target;
  return (
    <header class="object-header">
      <p class="muted">
        {namespace !== '' && (
          <>
            <a href={workloadsLink({ namespace })}>{namespace}</a> /{' '}
          </>
        )}
        <a href={resourcesLink({ kind, namespace })}>{withoutGroup(kind)}</a>
      </p>
      <h1>{name}</h1>
      <Status {...props} />
      <div class="end">{props.children}</div>
    </header>
  );
}
