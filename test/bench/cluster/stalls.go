// What Balsa tells of its main thread: its stalls, and its CPU profiles.
package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// The gauges cover at least the last minute.
	stallsInterval = 55 * time.Second
	profileSeconds = 15
)

var stallPattern = regexp.MustCompile(`(?m)^balsa_event_loop_(stalls_total|stall_seconds_max)\{source="(.*)"\} (\S+)$`)

// stall describes the stalls of over 50 ms that one source caused.
type stall struct {
	Source  string  `json:"source"`
	Count   float64 `json:"count"`
	Seconds float64 `json:"seconds"`
	// The longest may have been before this phase, as the gauge did not rise.
	IsBound bool `json:"isBound"`
}

type stallReader struct {
	lock          sync.Mutex
	hasMetrics    bool
	last, ofPhase map[string]stall
}

var stalls stallReader

func (r *stallReader) run() {
	for range time.Tick(stallsInterval) {
		if !isResting.Load() {
			r.read()
		}
	}
}

func (r *stallReader) read() {
	r.lock.Lock()
	defer r.lock.Unlock()
	_, text := call("GET", "/metrics", "")
	r.hasMetrics = bytes.Contains(text, []byte("balsa_event_loop_stalls_total"))
	current := map[string]stall{}
	for _, match := range stallPattern.FindAllSubmatch(text, -1) {
		source, value := string(match[2]), must(strconv.ParseFloat(string(match[3]), 64))
		entry := current[source]
		if string(match[1]) == "stalls_total" {
			entry.Count = value
		} else {
			entry.Seconds = value
		}
		current[source] = entry
	}
	if r.last == nil {
		r.last, r.ofPhase = current, map[string]stall{}
	}
	for source, now := range current {
		if before, entry := r.last[source], r.ofPhase[source]; now.Count > before.Count {
			if entry.Source, entry.Count = source, entry.Count+now.Count-before.Count; now.Seconds > entry.Seconds {
				entry.Seconds, entry.IsBound = now.Seconds, now.Seconds <= before.Seconds
			}
			r.ofPhase[source] = entry
		}
		r.last[source] = now
	}
}

// take returns the stalls since its last call, the longest first, or nil if the server has no such metrics. No stall
// was longer than maxSeconds.
func (r *stallReader) take(maxSeconds float64) []stall {
	r.read()
	r.lock.Lock()
	defer r.lock.Unlock()
	if !r.hasMetrics {
		return nil
	}
	found := []stall{}
	for _, entry := range r.ofPhase {
		if entry.IsBound {
			entry.Seconds = min(entry.Seconds, maxSeconds)
		}
		found = append(found, entry)
	}
	clear(r.ofPhase)
	slices.SortFunc(found, func(a, b stall) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return found
}

// runProfiler writes one profile after the other. Each is named after the phase in which its middle lies.
func runProfiler() {
	for client, serial := newClient(), 1; ; serial++ {
		phase := make(chan any, 1)
		time.AfterFunc(profileSeconds*time.Second/2, func() { phase <- currentPhase.Load() })
		code, text := once(client, "GET", fmt.Sprint("/debug/pprof/profile?seconds=", profileSeconds), "")
		if code != 200 {
			fmt.Fprintln(os.Stderr, "no more profiles:", code, string(text))
			return
		}
		must(0, os.WriteFile(fmt.Sprintf("%s-%03d-%s.cpuprofile", *profile, serial, <-phase), text, 0o644))
	}
}
