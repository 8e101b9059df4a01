package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	attempts   = 8
	retryDelay = 300 * time.Millisecond
	writers    = 16
)

// failures counts the requests that were rejected or ran out of attempts.
var failures atomic.Int64

var sharedClient = newClient()

// newClient returns a client with a connection of its own.
func newClient() *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true, Dial: dialAny}}
}

// dialAny falls back to the other servers, as a load balancer would.
func dialAny(network, address string) (net.Conn, error) {
	socket, err := net.Dial(network, address)
	for i := 0; err != nil && i < len(cluster.Servers); i++ {
		socket, err = net.Dial(network, cluster.Servers[i].api())
	}
	return socket, err
}

func contentTypeOf(method string) string {
	if method == "PATCH" {
		return "application/strategic-merge-patch+json"
	}
	return "application/json"
}

func send(client *http.Client, method, path, body string) (*http.Response, error) {
	request, err := http.NewRequest(method, *server+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+*token)
	request.Header.Set("Content-Type", contentTypeOf(method))
	return client.Do(request)
}

// call returns the status code of a request, or 0 if it ran out of attempts.
func call(method, path, body string) int {
	for attempt := 0; attempt < attempts; attempt++ {
		response, err := send(sharedClient, method, path, body)
		if err != nil {
			time.Sleep(retryDelay)
			continue
		}
		text, _ := io.ReadAll(response.Body)
		response.Body.Close()
		code := response.StatusCode
		if code == 429 || code >= 500 {
			time.Sleep(retryDelay)
			continue
		}
		if code >= 400 && code != 404 && code != 409 && failures.Add(1) < 3 {
			fmt.Fprintln(os.Stderr, method, path, string(text))
		}
		return code
	}
	failures.Add(1)
	return 0
}

// each calls f with 0 to n-1, several at a time, and returns when all have returned.
func each(n int, f func(int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for w := 0; w < writers; w++ {
		group.Add(1)
		go func() {
			defer group.Done()
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		}()
	}
	group.Wait()
}

type metadata struct {
	Name, Namespace, UID, ResourceVersion, DeletionTimestamp string
	Generation                                               int
}

// watch passes each event of a collection to handle, and starts again whenever the watch ends.
func watch[Spec, Status any](path string, handle func(eventType string, meta metadata, spec Spec, status Status)) {
	version := ""
	for client := newClient(); ; time.Sleep(100 * time.Millisecond) {
		response, err := send(client, "GET", path+"?watch=1&resourceVersion="+version, "")
		if err != nil {
			continue
		}
		for decoder := json.NewDecoder(response.Body); ; {
			var event struct {
				Type   string
				Object struct {
					Metadata metadata
					Spec     Spec
					Status   Status
				}
			}
			if decoder.Decode(&event) != nil || event.Type == "ERROR" {
				version = ""
				break
			}
			version = event.Object.Metadata.ResourceVersion
			handle(event.Type, event.Object.Metadata, event.Object.Spec, event.Object.Status)
		}
		response.Body.Close()
	}
}
