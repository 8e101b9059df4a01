package main

import (
	"cmp"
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
	// Of a watch. Default: that of all requests.
	Accept string
	// A watch that begins with the state, and has neither a list nor bookmarks.
	IsBare bool
	Body   json.RawMessage
	// In place of Body: see encodeProtobuf.
	Protobuf map[string]any
	EveryMs  milliseconds
	// If set, a periodic request is sent at a multiple of this on the clock.
	StepMs milliseconds
}

// trafficTable is agent-traffic.ts or kubernetes-traffic.ts.
type trafficTable struct {
	Identities                      []identity
	Watches, Registration, Periodic []request
	PodStart, PodPeriodic, PodStop  []request
	// These are sent for the node's first pod in a namespace.
	NamespaceStart []request
	// These are open while the node has a pod in the namespace.
	NamespaceWatches []request
	// This is open in one such namespace.
	RootCaWatch                            *request
	PingMs, TunnelPingMs, ConnectTimeoutMs milliseconds
	// If set, the connections but the kubelet's have this interval, and all ping only after so long a silence.
	RarePingMs milliseconds
	// Default: none, but for one membership check at the start. Agents of release 0.2.0 have the first two, and PodPeriodic.
	MembershipMs, ReadinessMs, KeepAliveMs milliseconds
	// Default: that of HTTP/2.
	WindowBytes uint32
	// Default: JSON.
	Accept string
}

var traffic trafficTable

func (table *trafficTable) accept() string { return cmp.Or(table.Accept, "application/json") }

var lastID atomic.Int64

// agent plays one node by the table.
type agent struct {
	name, ip string
	clients  map[string]*agentClient
	lease    []byte
	pods     agentPods
}

// joinAgent returns when the node has registered, and has listed all that it watches.
func joinAgent(i int) {
	a := &agent{name: fmt.Sprint("n", i), ip: fmt.Sprintf("10.78.%d.%d", i/250, 1+i%250), clients: map[string]*agentClient{}}
	choice := newServerChoice(a.name, func(server int, isUrgent bool) {
		for _, client := range a.clients {
			client.leave(server, isUrgent)
		}
	})
	choices.Store(choice, true)
	for _, identity := range traffic.Identities {
		ping := traffic.PingMs
		if identity.Name != "kubelet" {
			ping = cmp.Or(traffic.RarePingMs, ping)
		}
		a.clients[identity.Name] = &agentClient{certificates: issueCertificate(identity, a), choice: choice, pingInterval: ping.duration()}
	}
	if *isBalsa {
		a.followServers(choice)
		choice.waitUntilInformed()
	}
	for _, row := range traffic.Registration {
		a.send(row)
	}
	for _, row := range traffic.Periodic {
		if row.StepMs > 0 {
			onClock(row.EveryMs, milliseconds(rand.Intn(int(row.EveryMs/row.StepMs)))*row.StepMs, func() { a.send(row) })
		} else {
			every(row.EveryMs, nil, func() { a.send(row) })
		}
	}
	var synced sync.WaitGroup
	for _, row := range traffic.Watches {
		informer := a.informer(row)
		if strings.Contains(row.Path, "/pods?fieldSelector=spec.nodeName") {
			informer.onObject = a.onPod
		}
		informer.isChecked = i == 0
		followProbes(informer)
		synced.Add(1)
		go informer.run(sync.OnceFunc(synced.Done))
	}
	synced.Wait()
}

func (a *agent) informer(row request, more ...string) *informer {
	return &informer{client: a.clients[row.As], path: a.fill(row.Path, more...), accept: cmp.Or(row.Accept, traffic.accept()), isBare: row.IsBare}
}

// every calls f at an interval, from a random point of the first one, until stop is closed.
func every(interval milliseconds, stop <-chan struct{}, f func()) {
	repeat(time.Duration(rand.Int63n(int64(interval.duration()))), interval.duration(), stop, f)
}

// onClock calls f whenever the time plus offset is a multiple of interval.
func onClock(interval, offset milliseconds, f func()) {
	now := milliseconds(time.Now().UnixMilli())
	time.AfterFunc((interval - (now+offset)%interval).duration(), func() {
		f()
		onClock(interval, offset, f)
	})
}

// repeat holds no goroutine between the calls of f.
func repeat(first, interval time.Duration, stop <-chan struct{}, f func()) {
	time.AfterFunc(first, func() {
		if began := time.Now(); !isClosed(stop) {
			f()
			repeat(interval-time.Since(began), interval, stop, f)
		}
	})
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// fill replaces the table's placeholders. more has further ones, each followed by its value.
func (a *agent) fill(text string, more ...string) string {
	if !strings.Contains(text, "{") {
		return text
	}
	pairs := append([]string{"{node}", a.name, "{nodeIP}", a.ip, "{now}", time.Now().UTC().Format(time.RFC3339), "{microNow}", microTime(), "{id}", fmt.Sprintf("%016x", lastID.Add(1))}, more...)
	for i := 0; i < len(pairs); i += 2 {
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

func (a *agent) send(row request, more ...string) {
	client, path := a.clients[row.As], a.fill(row.Path, more...)
	// The only PUT renews the Lease.
	if row.Method == "PUT" && a.lease == nil {
		a.lease = client.call("GET", path, "")
	}
	var body string
	switch {
	case row.Protobuf != nil:
		if row.Method == "PUT" {
			more = []string{"{version}", versionOf(a.lease)}
		}
		body = protobufMagic + string(encodeProtobuf(row.Protobuf, func(text string) string { return a.fill(text, more...) }))
	case row.Method == "PUT":
		body = strings.Replace(string(a.lease), firstValue(a.lease, "renewTime"), microTime(), 1)
	default:
		body = a.fill(string(row.Body), more...)
	}
	if response := client.call(row.Method, path, body); row.Method == "PUT" {
		a.lease = response
	}
}

type object struct{ Metadata metadata }

func decode[T any](text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		panic(err)
	}
	return value
}
