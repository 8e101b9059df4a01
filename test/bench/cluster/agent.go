package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type milliseconds int

func (ms milliseconds) duration() time.Duration { return time.Duration(ms) * time.Millisecond }

type request struct {
	As, Method, Path string
	Body             json.RawMessage
	EveryMs          milliseconds
}

// traffic is the table of agent-traffic.ts.
var traffic struct {
	Identities                                                        []identity
	Watches, Registration, Periodic, PodStart, PodPeriodic            []request
	PingMs, TunnelPingMs, ConnectTimeoutMs, MembershipMs, ReadinessMs milliseconds
}

// podNodes maps the UID of each pod that an agent has started to that agent's name.
var podNodes sync.Map
var startedPods, podsOnTwoNodes, lastID atomic.Int64
var podStarts gaps

// agent plays one node by the table.
type agent struct {
	name, ip string
	clients  map[string]*agentClient
	lease    []byte
}

func registerAgent(i int) *agent {
	a := &agent{name: fmt.Sprint("n", i), ip: fmt.Sprintf("10.78.%d.%d", i/250, 1+i%250), clients: map[string]*agentClient{}}
	server := rand.Intn(len(cluster.Servers))
	for _, identity := range traffic.Identities {
		a.clients[identity.Name] = &agentClient{certificates: issueCertificate(identity, a), server: server}
	}
	a.followServers()
	for _, row := range traffic.Registration {
		a.send(row)
	}
	for _, row := range traffic.Periodic {
		every(row.EveryMs, func() { a.send(row) })
	}
	return a
}

// startWatches returns when the agent has listed all that it watches.
func (a *agent) startWatches() {
	var synced sync.WaitGroup
	for _, row := range traffic.Watches {
		informer := &informer{client: a.clients[row.As], path: a.fill(row.Path)}
		if strings.Contains(row.Path, "/pods?fieldSelector=spec.nodeName") {
			informer.onList, informer.onEvent = a.onPodList, a.onPodEvent
		}
		synced.Add(1)
		go informer.run(sync.OnceFunc(synced.Done))
	}
	synced.Wait()
}

// every calls f at an interval, from a random point of the first one.
func every(interval milliseconds, f func()) {
	repeat(time.Duration(rand.Int63n(int64(interval.duration()))), interval.duration(), f)
}

// repeat holds no goroutine between the calls of f.
func repeat(first, interval time.Duration, f func()) {
	time.AfterFunc(first, func() {
		began := time.Now()
		f()
		repeat(interval-time.Since(began), interval, f)
	})
}

// fill replaces the table's placeholders. more has further ones, each followed by its value.
func (a *agent) fill(text string, more ...string) string {
	pairs := append([]string{"{node}", a.name, "{nodeIP}", a.ip, "{now}", time.Now().UTC().Format(time.RFC3339), "{microNow}", microTime(), "{id}", fmt.Sprintf("%016x", lastID.Add(1))}, more...)
	for i := 0; i < len(pairs); i += 2 {
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

func (a *agent) send(row request, more ...string) {
	client, path := a.clients[row.As], a.fill(row.Path, more...)
	if row.Method != "PUT" {
		client.call(row.Method, path, a.fill(string(row.Body), more...))
		return
	}
	// The only PUT renews the Lease.
	if a.lease == nil {
		a.lease = client.call("GET", path, "")
	}
	a.lease = client.call("PUT", path, strings.Replace(string(a.lease), firstValue(a.lease, "renewTime"), microTime(), 1))
}

type object struct{ Metadata metadata }

func decode[T any](text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		panic(err)
	}
	return value
}

func (a *agent) onPodList(text []byte) {
	for _, pod := range decode[struct{ Items []object }](text).Items {
		a.onPod(pod.Metadata)
	}
}

func (a *agent) onPodEvent(text []byte) {
	kind := firstValue(text, "type")
	if kind == "ADDED" || kind == "MODIFIED" && bytes.Contains(text, []byte(`"deletionTimestamp"`)) {
		a.onPod(decode[struct{ Object object }](text).Object.Metadata)
	}
}

func (a *agent) onPod(pod metadata) {
	if pod.DeletionTimestamp != "" {
		go a.clients["kubelet"].call("DELETE", "/api/v1/namespaces/"+pod.Namespace+"/pods/"+pod.Name, deleteAtOnce)
	} else if node, isKnown := podNodes.LoadOrStore(pod.UID, a.name); !isKnown {
		go a.runPod(pod)
	} else if node != a.name {
		podsOnTwoNodes.Add(1)
	}
}

func (a *agent) runPod(pod metadata) {
	podStarts.note()
	values := []string{"{namespace}", pod.Namespace, "{pod}", pod.Name, "{uid}", pod.UID, "{podIP}", podIP(int(startedPods.Add(1)))}
	for _, row := range traffic.PodStart {
		a.send(row, values...)
	}
	for _, row := range traffic.PodPeriodic {
		every(row.EveryMs, func() { a.send(row, values...) })
	}
}
