// The prober changes three objects that every node watches. A change's lag lasts from the answer to its write until the last
// node has its revision.
package main

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	probeNamespace = "default"
	lagResolution  = 20 * time.Millisecond
)

// probe is one of the objects. Each change puts a marker with a higher serial number into it.
type probe struct {
	group, resource string
	// They have "{label}" or "{address}" for the marker.
	object, patch string
	// The highest serial number that the checking node has read.
	seen atomic.Int64

	lock      sync.Mutex
	informers []*informer
	pending   []change
	longest   time.Duration
}

type change struct {
	serial, revision int64
	acknowledgedAt   time.Time
}

const (
	probeEndpoints = `"endpoints":[{"addresses":["{address}"],"conditions":{"ready":true}}]`
	probePolicy    = `"spec":{"podSelector":{},"ingress":[{"from":[{"namespaceSelector":{},"podSelector":{"matchLabels":{"probe":"{label}"}}}]}]}`
)

var probes = []*probe{
	{
		group: "/apis/discovery.k8s.io/v1", resource: "endpointslices", patch: "{" + probeEndpoints + "}",
		object: `{"metadata":{"name":"probe","labels":{"kubernetes.io/service-name":"probe"}},"addressType":"IPv4","ports":[{"name":"","port":80}],` + probeEndpoints + "}",
	},
	{
		group: "/api/v1", resource: "pods", patch: `{"metadata":{"labels":{"probe":"{label}"}}}`,
		object: `{"metadata":{"name":"probe"},"spec":{"nodeName":"n0","containers":[{"name":"c","image":"app:1"}]}}`,
	},
	{
		group: "/apis/networking.k8s.io/v1", resource: "networkpolicies", patch: "{" + probePolicy + "}",
		object: `{"metadata":{"name":"probe"},` + probePolicy + "}",
	},
}

var markerPattern = regexp.MustCompile(`(?:probe-|10\.250\.)(\d+)\.(\d+)(?:-x|\D)`)

func withMarker(text string, serial int64) string {
	digits := fmt.Sprint(serial>>8, ".", serial&255)
	return strings.NewReplacer("{label}", "probe-"+digits+"-x", "{address}", "10.250."+digits).Replace(text)
}

func (p *probe) findMarkers(content []byte) {
	for _, match := range markerPattern.FindAllSubmatch(content, -1) {
		serial := must(strconv.Atoi(string(match[1])))<<8 + must(strconv.Atoi(string(match[2])))
		p.seen.Store(max(p.seen.Load(), int64(serial)))
	}
}

func (p *probe) collection() string {
	return p.group + "/namespaces/" + probeNamespace + "/" + p.resource
}

// followProbes counts an informer among those that a probe's changes must reach, if it watches that whole resource.
func followProbes(i *informer) {
	path, query, _ := strings.Cut(i.path, "?")
	for _, p := range probes {
		if path == p.group+"/"+p.resource && !strings.Contains(query, "fieldSelector") {
			i.probe = p
			p.lock.Lock()
			p.informers = append(p.informers, i)
			p.lock.Unlock()
		}
	}
}

// startProber must be called right before the first node joins, as a pod without its node is deleted.
func startProber() {
	call("POST", "/api/v1/namespaces/"+probeNamespace+"/services", `{"metadata":{"name":"probe"},"spec":{"ports":[{"port":80}]}}`)
	for _, p := range probes {
		call("POST", p.collection(), withMarker(p.object, 0))
	}
	call("PATCH", "/api/v1/namespaces/"+probeNamespace+"/pods/probe/status", `{"status":{"phase":"Running","podIP":"10.251.0.1","podIPs":[{"ip":"10.251.0.1"}]}}`)
	for _, p := range probes {
		go p.write()
		go func() {
			for ; ; time.Sleep(lagResolution) {
				p.settle()
			}
		}()
	}
}

// write varies its pauses, so that it does not keep step with a server's batches.
func (p *probe) write() {
	for serial := int64(1); ; serial++ {
		next := time.Now().Add(jittered(cluster.ProbeMs.duration() * 2 / 3))
		if !isResting.Load() {
			switch code, text := call("PATCH", p.collection()+"/probe", withMarker(p.patch, serial)); code {
			case 200:
				p.lock.Lock()
				p.pending = append(p.pending, change{serial, revisionOf(versionOf(text)), time.Now()})
				p.lock.Unlock()
			case 404:
				fail("the prober's object is missing from", p.resource)
			}
		}
		time.Sleep(time.Until(next))
	}
}

// settle notes the lag of the oldest change so far, and drops the changes that all nodes have. A node counts once it has listed.
func (p *probe) settle() {
	p.lock.Lock()
	defer p.lock.Unlock()
	if len(p.pending) == 0 {
		return
	}
	p.longest = max(p.longest, time.Since(p.pending[0].acknowledgedAt))
	lowest, isChecked := int64(math.MaxInt64), false
	for _, i := range p.informers {
		if revision := i.revision.Load(); revision > 0 {
			lowest, isChecked = min(lowest, revision), isChecked || i.isChecked
		}
	}
	for ; len(p.pending) > 0 && p.pending[0].revision <= lowest; p.pending = p.pending[1:] {
		if isChecked && p.seen.Load() < p.pending[0].serial {
			fail("a node has revision", p.pending[0].revision, "of", p.resource, "without its change")
		}
	}
}

// lags returns each resource's longest lag in seconds, since the last call that has reset them.
func lags(reset bool) map[string]float64 {
	seconds := map[string]float64{}
	for _, p := range probes {
		p.lock.Lock()
		if seconds[p.resource] = float64(p.longest.Milliseconds()) / 1000; reset {
			p.longest = 0
		}
		p.lock.Unlock()
	}
	return seconds
}
