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
func newClient() *http.Client { return clientWith(dialAny) }

// newClientOf returns a client that talks to that server only.
func newClientOf(server serverProcess) *http.Client {
	return clientWith(func(network, _ string) (net.Conn, error) { return net.Dial(network, server.api()) })
}

func clientWith(dial func(network, address string) (net.Conn, error)) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true, Dial: dial}}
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

// fail counts a failure, and shows the first few.
func fail(description ...any) {
	if failures.Add(1) <= 5 {
		fmt.Fprintln(os.Stderr, description...)
	}
}

// once returns the status code and the body of a response, or 0 and the error.
func once(client *http.Client, method, path, body string) (int, []byte) {
	response, err := send(client, method, path, body)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, []byte(err.Error())
	}
	return response.StatusCode, text
}

// call returns the status code and the body of a response, or 0 if the request ran out of attempts.
func call(method, path, body string) (code int, text []byte) {
	for attempt := 0; attempt < attempts; attempt++ {
		if code, text = once(sharedClient, method, path, body); code == 0 || code == 429 || code >= 500 {
			time.Sleep(retryDelay)
			continue
		}
		if code >= 400 && code != 404 && code != 409 {
			fail(method, path, string(text))
		}
		return code, text
	}
	fail(method, path, string(text))
	return 0, nil
}

func exists(path string) bool {
	code, _ := call("GET", path, "")
	return code != 404
}

func read(path string) []byte {
	code, text := call("GET", path, "")
	if code != 200 {
		panic(fmt.Sprint(path, ": ", code))
	}
	return text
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
	Name, GenerateName, Namespace, UID, ResourceVersion, DeletionTimestamp string
	Generation                                                             int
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
