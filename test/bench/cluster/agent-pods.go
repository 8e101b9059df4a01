package main

import (
	"sync"
	"sync/atomic"
)

// podNodes maps the UID of each pod that an agent has started to that agent's name.
var podNodes sync.Map
var startedPods, podsOnTwoNodes atomic.Int64
var podStarts gaps

// agentPods is what one agent runs.
type agentPods struct {
	lock    sync.Mutex
	started int
	// Closing a channel stops the pod of that UID.
	stops      map[string]chan struct{}
	namespaces map[string]*usedNamespace
	rootCaStop chan struct{}
}

type usedNamespace struct {
	pods int
	stop chan struct{}
}

func (a *agent) onPod(pod metadata) {
	if pod.Namespace == probeNamespace {
		return
	}
	a.pods.lock.Lock()
	defer a.pods.lock.Unlock()
	if a.pods.stops == nil {
		a.pods.stops, a.pods.namespaces = map[string]chan struct{}{}, map[string]*usedNamespace{}
	}
	if node, isKnown := podNodes.LoadOrStore(pod.UID, a.name); !isKnown {
		a.pods.stops[pod.UID] = make(chan struct{})
		go a.runPod(pod, a.pods.started, a.useNamespace(pod.Namespace), a.pods.stops[pod.UID])
		a.pods.started++
	} else if node != a.name {
		podsOnTwoNodes.Add(1)
	}
	if stop := a.pods.stops[pod.UID]; stop != nil && pod.DeletionTimestamp != "" {
		delete(a.pods.stops, pod.UID)
		close(stop)
	}
}

// useNamespace returns whether the pod is the node's only one in the namespace.
func (a *agent) useNamespace(name string) bool {
	if a.pods.namespaces[name] == nil {
		a.pods.namespaces[name] = &usedNamespace{stop: make(chan struct{})}
		for _, row := range traffic.NamespaceWatches {
			a.watchWhileUsed(name, row)
		}
		a.keepRootCaWatch()
	}
	a.pods.namespaces[name].pods++
	return a.pods.namespaces[name].pods == 1
}

func (a *agent) releaseNamespace(name string) {
	a.pods.lock.Lock()
	defer a.pods.lock.Unlock()
	used := a.pods.namespaces[name]
	if used.pods--; used.pods == 0 {
		delete(a.pods.namespaces, name)
		close(used.stop)
		a.keepRootCaWatch()
	}
}

func (a *agent) keepRootCaWatch() {
	for name, used := range a.pods.namespaces {
		if traffic.RootCaWatch != nil && (a.pods.rootCaStop == nil || isClosed(a.pods.rootCaStop)) {
			a.pods.rootCaStop = used.stop
			a.watchWhileUsed(name, *traffic.RootCaWatch)
		}
	}
}

func (a *agent) watchWhileUsed(namespace string, row request) {
	informer := a.informer(row, "{namespace}", namespace)
	informer.stop = a.pods.namespaces[namespace].stop
	go informer.run(func() {})
}

func (a *agent) runPod(pod metadata, serial int, isFirstInNamespace bool, stop <-chan struct{}) {
	podStarts.note()
	startedPods.Add(1)
	values := []string{"{namespace}", pod.Namespace, "{pod}", pod.Name, "{uid}", pod.UID, "{podIP}", health.podIP(a.name, serial)}
	if isFirstInNamespace {
		for _, row := range traffic.NamespaceStart {
			a.send(row, values...)
		}
	}
	for _, row := range traffic.PodStart {
		a.send(row, values...)
	}
	for _, row := range traffic.PodPeriodic {
		every(row.EveryMs, stop, func() { a.send(row, values...) })
	}
	// A new goroutine waits on a smaller stack.
	go func() {
		<-stop
		for _, row := range traffic.PodStop {
			a.send(row, values...)
		}
		a.releaseNamespace(pod.Namespace)
	}()
}
