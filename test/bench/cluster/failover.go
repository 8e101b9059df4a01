package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const writtenPath = "/api/v1/namespaces/default/configmaps"
const writeInterval = 50 * time.Millisecond

var killedPid atomic.Int64

// gaps finds the longest time between two occurrences that ends after the leader was killed.
type gaps struct {
	lock    sync.Mutex
	last    time.Time
	longest time.Duration
}

func (g *gaps) note() {
	g.lock.Lock()
	defer g.lock.Unlock()
	if killedPid.Load() != 0 && !g.last.IsZero() {
		g.longest = max(g.longest, time.Since(g.last))
	}
	g.last = time.Now()
}

func (g *gaps) longestMs() int64 {
	g.lock.Lock()
	defer g.lock.Unlock()
	return g.longest.Milliseconds()
}

func read(path string) []byte {
	response := must(send(sharedClient, "GET", path, ""))
	defer response.Body.Close()
	if response.StatusCode != 200 {
		panic(path + ": " + response.Status)
	}
	return must(io.ReadAll(response.Body))
}

func killLeader() {
	holder := firstValue(read("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"), "holderIdentity")
	for _, server := range cluster.Servers {
		if strings.HasPrefix(holder, server.Name+"_") {
			killedPid.Store(int64(server.Pid))
			must(0, syscall.Kill(server.Pid, syscall.SIGKILL))
			return
		}
	}
	panic("no server is the leader " + holder)
}

// writer creates ConfigMaps at a fixed rate, whether or not the previous one is done, and retries none.
type writer struct {
	gaps
	slowest time.Duration
	// The UIDs.
	acknowledged sync.Map
}

func (w *writer) run() {
	for client := newClient(); ; time.Sleep(writeInterval) {
		go w.create(client)
	}
}

func (w *writer) create(client *http.Client) {
	began := time.Now()
	response, err := send(client, "POST", writtenPath, fmt.Sprintf(`{"metadata":{"name":"w%d"}}`, lastID.Add(1)))
	var text []byte
	if err == nil {
		text, err = io.ReadAll(response.Body)
		response.Body.Close()
	}
	if err != nil || response.StatusCode != 201 {
		failures.Add(1)
	} else {
		w.note()
		w.acknowledged.Store(firstValue(text, "uid"), true)
	}
	w.lock.Lock()
	defer w.lock.Unlock()
	w.slowest = max(w.slowest, time.Since(began))
}

func (w *writer) slowestMs() int64 {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.slowest.Milliseconds()
}

// missing returns how many of the UIDs are not in a collection.
func missing(uids *sync.Map, path string) int {
	wanted := map[any]bool{}
	uids.Range(func(uid, _ any) bool { wanted[uid] = true; return true })
	for _, item := range decode[struct{ Items []object }](read(path)).Items {
		delete(wanted, item.Metadata.UID)
	}
	return len(wanted)
}

// withFailover returns up with the leader killed when a third of the pods are bound, and a rest until -idle after that.
func withFailover(up phase) (phase, phase) {
	var writes writer
	var killedAt time.Time
	var watchesBack time.Duration
	var cutWatches int64
	wanted := int64(*deployments * *replicas)
	start := func() {
		go writes.run()
		go up.start()
		waitUntil(func() bool { return startedPods.Load() >= wanted/3 })
		killLeader()
		killedAt = time.Now()
		waitUntil(func() bool {
			closed := closedWatches.Load()
			if closed > 0 {
				cutWatches, watchesBack = max(cutWatches, closed), time.Since(killedAt)
			}
			return closed == 0 && time.Since(killedAt) > 2*time.Second
		})
	}
	outcome := func() any {
		return map[string]any{
			"writeGapMs": writes.longestMs(), "slowestWriteMs": writes.slowestMs(), "bindingGapMs": podStarts.longestMs(), "cutWatches": cutWatches, "watchesBackMs": watchesBack.Milliseconds(),
			"lostWrites": missing(&writes.acknowledged, writtenPath), "lostPods": missing(&podNodes, "/api/v1/pods"), "duplicatePods": startedPods.Load() - wanted + podsOnTwoNodes.Load(),
		}
	}
	rest := func() { time.Sleep(*idle - time.Since(killedAt)) }
	return phase{name: "up", start: start, done: up.done}, phase{name: "idle", start: rest, done: immediately, outcome: outcome}
}
