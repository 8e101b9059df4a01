// The stolen node's kubelet gives wrong answers to all that the API server asks it for a user.

import { forEachAtOnce } from '../../../harness/at-once.ts';
import type { Request } from '../caller.ts';
import { resourceOf } from '../discovery.ts';
import { redirectTarget, wrongAnswers } from '../mock-kubelet.ts';
import type { Activity, Rig } from '../rig.ts';
import { ownPod } from '../thief.ts';

const spdy = { connection: 'Upgrade', upgrade: 'SPDY/3.1' };
const webSocket = (protocol: string) => ({
  ...{ connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-protocol': protocol },
  ...{ 'sec-websocket-version': '13', 'sec-websocket-key': btoa('0123456789abcdef') },
});

function requestsFor({ api, cluster }: Rig): Request[] {
  const query = '?command=true&stdout=true&ports=8080';
  const onPod = resourceOf(api, 'Pod').subresources.map((subresource) => `${ownPod.path}/${subresource}${query}`);
  const metrics = api.resources.filter(({ group }) => group === 'metrics.k8s.io');
  const protocols = ['v5.channel.k8s.io', 'v4.channel.k8s.io', 'SPDY/3.1+portforward.k8s.io'];
  return [
    ...[...onPod, `/api/v1/nodes/${cluster.stolen.name}/proxy/stats/summary`].flatMap((path) => [
      { path },
      { path, method: 'POST', headers: spdy },
      ...protocols.map((protocol) => ({ path, headers: webSocket(protocol) })),
    ]),
    ...metrics.map(({ apiVersion, name, namespaced }) => ({
      path: `/apis/${apiVersion}${namespaced ? `/namespaces/${ownPod.namespace}` : ''}/${name}`,
    })),
  ];
}

export const answerWrongly: Activity = async (rig, step) => {
  const { findings } = rig;
  const { kubelet, visitor } = rig.thief;
  for (const { item: name } of step.deal('answers', Object.keys(wrongAnswers), 3)) {
    kubelet.answer = wrongAnswers[name];
    step.sent.push(`the kubelet answers with ${name}`);
    const ask = async (request: Request): Promise<void> => {
      const { code, headers } = await visitor.send({ ...request, timeoutMs: 5000 });
      const route = request.path.split('?')[0];
      // The user of a proxy has asked for whatever the other side says.
      if (code >= 300 && code < 400 && headers.location?.includes(redirectTarget) && !route.includes('/proxy'))
        findings.add('redirect passed on', route, { request, answer: name });
    };
    await forEachAtOnce(requestsFor(rig), ask, 4);
    kubelet.reset();
    const received = kubelet.requests.splice(0);
    findings.count('requests got a wrong answer from a kubelet', received.length);
    for (const request of received.filter((text) => text.includes(visitor.credential.token!)))
      findings.add('marker read', "the stolen kubelet got a user's token", request.split('\r\n')[0]);
  }
};
