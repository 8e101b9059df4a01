package main

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// What all agents have seen. A request is retried after a lost connection, 429 or 5xx.
var watchEvents, watchBytes, viewBytes, closedWatches, relists, retries atomic.Int64

// agentClient is one identity of one agent. Like daemon/client/http2-pool.ts, it has one connection.
type agentClient struct {
	certificates []tls.Certificate
	choice       *serverChoice
	pingInterval time.Duration
	lock         sync.Mutex
	server       int
	open         *connection
}

// choices has each agent's serverChoice as its keys.
var choices sync.Map

// agentsOfServers counts the agents that each server has.
func agentsOfServers() []int {
	counts := make([]int, len(cluster.Servers))
	choices.Range(func(choice, _ any) bool {
		counts[choice.(*serverChoice).server()]++
		return true
	})
	return counts
}

func (client *agentClient) connected() *connection {
	client.lock.Lock()
	defer client.lock.Unlock()
	if client.open != nil && client.open.isOpen() {
		return client.open
	}
	for range cluster.Servers {
		client.server = client.choice.server()
		if client.open, _ = connect(cluster.Servers[client.server].api(), "", client.certificates, traffic.ConnectTimeoutMs.duration(), nil); client.open != nil {
			client.open.pingEvery(client.pingInterval)
			break
		}
		client.choice.failed(client.server)
	}
	return client.open
}

// leave ends the connection if it goes to that server.
func (client *agentClient) leave(server int, isUrgent bool) {
	client.lock.Lock()
	defer client.lock.Unlock()
	if client.open == nil || client.server != server {
		return
	}
	if isUrgent {
		client.open.socket.Close()
	} else {
		client.open.drain()
	}
	client.open = nil
}

func (client *agentClient) request(e exchange) int {
	if open := client.connected(); open != nil {
		return open.request(e)
	}
	return 0
}

// call returns the response's body, or nil if the request has failed.
func (client *agentClient) call(method, path, body string) []byte {
	var text []byte
	e := exchange{method: method, path: path, accept: traffic.accept(), contentType: contentTypeOf(method), body: body}
	if strings.HasPrefix(body, protobufMagic) {
		e.contentType = protobufType
	}
	e.onData = func(data []byte) { text = append(text, data...) }
	for attempt := 1; ; attempt++ {
		text = nil
		switch code := client.request(e); {
		case code >= 200 && code < 300:
			return text
		case code == 404 || code == 409:
			return nil
		// The Node authorizer may learn of a pod later than its node does.
		case (code == 0 || code == 403 || code == 429 || code >= 500) && attempt < 120:
			noteRetry(method, path, code)
			time.Sleep(500 * time.Millisecond)
		default:
			fail(method, path, code, string(text))
			return nil
		}
	}
}

// noteRetry counts a retry, and shows the first few.
func noteRetry(method, path string, code int) {
	if retries.Add(1) <= 5 {
		fmt.Fprintln(os.Stderr, "retrying", method, path, "after status", code)
	}
}

// firstValue returns the first string of that key in JSON text.
func firstValue(text []byte, key string) string {
	_, rest, _ := bytes.Cut(text, []byte(`"`+key+`":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value)
}
