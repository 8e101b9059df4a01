package main

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// What all agents have seen. A request is retried after a lost connection, 429 or 5xx.
var watchEvents, watchBytes, closedWatches, relists, retries atomic.Int64

// agentClient is one identity of one agent. Like daemon/client/http2-pool.ts, it has one connection, and moves to the next
// server when it cannot connect.
type agentClient struct {
	certificates []tls.Certificate
	lock         sync.Mutex
	server       int
	open         *connection
}

func (client *agentClient) connected() *connection {
	client.lock.Lock()
	defer client.lock.Unlock()
	if client.open != nil && client.open.isOpen() {
		return client.open
	}
	for range cluster.Servers {
		address := cluster.Servers[client.server%len(cluster.Servers)].api()
		if client.open, _ = connect(address, "h2", client.certificates, traffic.ConnectTimeoutMs.duration()); client.open != nil {
			go client.open.pingEvery(traffic.PingMs.duration())
			break
		}
		client.server++
	}
	return client.open
}

func (client *agentClient) request(method, path, body string, onData func([]byte)) int {
	if open := client.connected(); open != nil {
		return open.request(method, path, contentTypeOf(method), body, onData)
	}
	return 0
}

// call returns the response's body, or nil if the request has failed.
func (client *agentClient) call(method, path, body string) []byte {
	for attempt := 1; ; attempt++ {
		var text []byte
		code := client.request(method, path, body, func(data []byte) { text = append(text, data...) })
		switch {
		case code >= 200 && code < 300:
			noteRevision(firstValue(text, "resourceVersion"), false)
			return text
		case code == 404 || code == 409:
			return nil
		case (code == 0 || code == 429 || code >= 500) && attempt < 60:
			retries.Add(1)
			time.Sleep(time.Second)
		default:
			if failures.Add(1) < 3 {
				fmt.Fprintln(os.Stderr, method, path, code, string(text))
			}
			return nil
		}
	}
}

// firstValue returns the first string of that key in JSON text.
func firstValue(text []byte, key string) string {
	_, rest, _ := bytes.Cut(text, []byte(`"`+key+`":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value)
}

// informer lists and watches as daemon/client/list-and-watch.ts does, but reads only the resource versions.
type informer struct {
	client *agentClient
	path   string
	// If set, they get each list and each event.
	onList, onEvent func([]byte)
	version         string
}

func (i *informer) run(onSynced func()) {
	if strings.Contains(i.path, "?") {
		i.path += "&"
	} else {
		i.path += "?"
	}
	closedWatches.Add(1)
	for failed := 0; ; {
		if i.version != "" || i.list() {
			onSynced()
			if i.watch() {
				failed = 0
				continue
			}
		}
		time.Sleep(jittered(min(800*time.Millisecond<<min(failed, 6), 30*time.Second)))
		failed++
	}
}

// jittered returns between once and twice the delay.
func jittered(delay time.Duration) time.Duration {
	return delay + time.Duration(rand.Int63n(int64(delay)))
}

func (i *informer) list() bool {
	var text []byte
	code := i.client.request("GET", i.path+"resourceVersion=0", "", func(data []byte) {
		if i.onList != nil || len(text) < 256 {
			text = append(text, data...)
		}
	})
	if code != 200 {
		retries.Add(1)
		return false
	}
	if i.onList != nil {
		i.onList(text)
	}
	i.version = firstValue(text, "resourceVersion")
	return true
}

// watch returns when the watch has ended, with whether it had begun.
func (i *informer) watch() (hasBegun bool) {
	var partial []byte
	query := fmt.Sprintf("watch=true&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%s", 300+rand.Intn(300), i.version)
	i.client.request("GET", i.path+query, "", func(data []byte) {
		if data == nil {
			hasBegun = true
			closedWatches.Add(-1)
		}
		watchBytes.Add(int64(len(data)))
		for hasBegun && len(data) > 0 {
			line, rest, isWhole := bytes.Cut(data, []byte("\n"))
			if data = rest; !isWhole || len(partial) > 0 {
				partial = append(partial, line...)
				line = partial
			}
			if isWhole {
				i.handle(line)
				partial = partial[:0]
			}
		}
	})
	if hasBegun {
		closedWatches.Add(1)
	}
	return hasBegun
}

func (i *informer) handle(event []byte) {
	watchEvents.Add(1)
	// An ERROR event has no version.
	if i.version = firstValue(event, "resourceVersion"); i.version == "" {
		relists.Add(1)
		return
	}
	noteRevision(i.version, firstValue(event, "type") != "BOOKMARK")
	if i.onEvent != nil {
		i.onEvent(event)
	}
}
