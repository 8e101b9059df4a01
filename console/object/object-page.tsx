import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { idOf, type ObjectView, type Target } from '../../ctl/console/protocol.ts';
import { type Cluster, itemsOf, worstFirst } from '../cluster.ts';
import { useStream } from '../hooks.ts';
import { Badge, Check, Empty, Failure } from '../parts.tsx';
import { objectLink, workloadsLink } from '../route.ts';
import { Actions } from './actions.tsx';
import { ContainerChoice } from './container-choice.tsx';
import { Events } from './events.tsx';
import { History } from './history.tsx';
import { Logs } from './logs.tsx';
import { Summary } from './summary.tsx';
import { Terminal } from './terminal.tsx';
import { Yaml } from './yaml.tsx';

const kindsWithPods = ['Pod', 'Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'];

export function ObjectPage({ cluster, target, tab }: { cluster: Cluster; target: Target; tab: string }): JSX.Element {
  const id = idOf(target);
  const item = cluster.items.get(id);
  const [reveal, setReveal] = useState(false);
  const { value, error = value?.error } = useStream('object', { ...target, reveal });
  const object = value?.object;
  const pods = useMemo(() => {
    const owners = new Set([id, ...(item?.targets ?? [])]);
    const isOwn = target.kind === 'Node' ? (pod: { node?: string }) => pod.node === target.name : undefined;
    return itemsOf(cluster, 'Pod')
      .filter(isOwn ?? ((pod) => owners.has(pod.owner ?? pod.id)))
      .sort(worstFirst);
  }, [cluster.items, id]);

  const ofObject = (show: (object: ObjectView) => JSX.Element) => (): JSX.Element | false =>
    object !== undefined ? show(object) : error === undefined && <Empty>Loading…</Empty>;
  const podNames = target.kind === 'Pod' ? [target.name] : pods.map(({ name }) => name);
  const ofContainer = (View: typeof Logs) => (): JSX.Element => (
    <ContainerChoice namespace={target.namespace} pods={podNames} View={View} />
  );
  const tabs = [
    {
      name: '',
      label: 'Summary',
      view: ofObject((own) => <Summary cluster={cluster} target={target} object={own} pods={pods} />),
    },
    { name: 'yaml', label: 'YAML', view: ofObject(({ yaml }) => <Yaml text={yaml} />) },
    { name: 'events', label: 'Events', view: () => <Events target={target} /> },
    {
      name: 'history',
      label: 'History',
      view: () => <History target={target} reveal={reveal} version={object?.yaml} />,
    },
    ...(kindsWithPods.includes(target.kind)
      ? [
          { name: 'logs', label: 'Logs', view: ofContainer(Logs) },
          { name: 'terminal', label: 'Terminal', view: ofContainer(Terminal) },
        ]
      : []),
  ];
  const current = tabs.find(({ name }) => name === tab) ?? tabs[0]!;
  return (
    <div class={['yaml', 'logs', 'terminal'].includes(current.name) ? 'page fills' : 'page'}>
      <header class="object-header">
        <p class="muted">
          {target.namespace !== '' && (
            <>
              <a href={workloadsLink({ namespace: target.namespace })}>{target.namespace}</a> /{' '}
            </>
          )}
          {target.kind}
        </p>
        <h1>{target.name}</h1>
        {item !== undefined && <Badge health={item.health}>{item.status || item.health}</Badge>}
        <div class="end">
          {target.kind === 'Secret' && <Check label="Show values" checked={reveal} onChange={setReveal} />}
          {object !== undefined && <Actions target={target} replicas={object.replicas} />}
        </div>
      </header>
      <nav class="tabs" aria-label="Object">
        {tabs.map(({ name, label }) => (
          <a key={name} href={objectLink(target, name)} aria-current={name === current.name ? 'page' : undefined}>
            {label}
          </a>
        ))}
      </nav>
      <Failure text={error} />
      {current.view()}
    </div>
  );
}
