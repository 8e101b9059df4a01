package main

import (
	"bytes"
	"crypto/tls"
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

// agentClients has one client of each agent as its keys.
var agentClients sync.Map

// agentsOfServers counts the agents that each server has.
func agentsOfServers() []int {
	counts := make([]int, len(cluster.Servers))
	agentClients.Range(func(key, _ any) bool {
		client := key.(*agentClient)
		client.lock.Lock()
		defer client.lock.Unlock()
		counts[client.server%len(counts)]++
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
		address := cluster.Servers[client.server%len(cluster.Servers)].api()
		if client.open, _ = connect(address, "h2", client.certificates, traffic.ConnectTimeoutMs.duration()); client.open != nil {
			go client.open.pingEvery(traffic.PingMs.duration())
			break
		}
		client.server++
	}
	return client.open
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
		case (code == 0 || code == 429 || code >= 500) && attempt < 60, code == 403 && attempt < 10:
			retries.Add(1)
			time.Sleep(time.Second)
		default:
			fail(method, path, code, string(text))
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
