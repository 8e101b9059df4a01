package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	bystanderInterval = 20 * time.Millisecond
	sampleInterval    = 100 * time.Millisecond
	ticksPerSecond    = 100
)

// samples holds what has been measured since the current phase began.
var samples struct {
	sync.Mutex
	getsMs  []float64
	peakMiB float64
}

// runBystander reads one object at a fixed rate, whether or not the previous read has returned.
func runBystander() {
	for client := newClient(); ; time.Sleep(bystanderInterval) {
		go func(began time.Time) {
			response, err := send(client, "GET", "/api/v1/namespaces/default", "")
			if err == nil {
				_, err = io.Copy(io.Discard, response.Body)
				response.Body.Close()
			}
			if err != nil || response.StatusCode != 200 {
				failures.Add(1)
			}
			samples.Lock()
			samples.getsMs = append(samples.getsMs, float64(time.Since(began).Microseconds())/1000)
			samples.Unlock()
		}(time.Now())
	}
}

// sampleUsage notes the control plane's resident memory and returns its CPU seconds.
func sampleUsage() float64 {
	ticks, pages := 0, 0
	for _, pid := range strings.Split(*pids, ",") {
		text, err := os.ReadFile("/proc/" + pid + "/stat")
		if err != nil {
			fmt.Fprintf(os.Stderr, "process %q of the control plane has ended\n", pid)
			os.Exit(1)
		}
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+2:]))
		user, _ := strconv.Atoi(fields[11])
		system, _ := strconv.Atoi(fields[12])
		resident, _ := strconv.Atoi(fields[21])
		ticks, pages = ticks+user+system, pages+resident
	}
	samples.Lock()
	defer samples.Unlock()
	samples.peakMiB = max(samples.peakMiB, float64(pages*os.Getpagesize())/(1<<20))
	return float64(ticks) / ticksPerSecond
}

func runSampler() {
	for ; ; time.Sleep(sampleInterval) {
		sampleUsage()
	}
}

// measure runs one phase, prints its result as a line of JSON, and returns whether it ended within the limit.
func measure(name string, health *nodeHealth, start func(), done func() bool) bool {
	samples.Lock()
	samples.getsMs, samples.peakMiB = nil, 0
	samples.Unlock()
	began, cpuBefore, failuresBefore := time.Now(), sampleUsage(), failures.Load()
	start()
	finished := done()
	for ; !finished && time.Since(began) < *limit; finished = done() {
		time.Sleep(sampleInterval)
	}
	seconds, cpuSeconds := time.Since(began).Seconds(), sampleUsage()-cpuBefore

	samples.Lock()
	defer samples.Unlock()
	gets := samples.getsMs
	if len(gets) == 0 {
		gets = []float64{0}
	}
	sort.Float64s(gets)
	result := map[string]any{
		"phase": name, "finished": finished, "seconds": seconds, "cpuSeconds": cpuSeconds, "peakMiB": samples.peakMiB,
		"p50Ms": gets[len(gets)/2], "p99Ms": gets[len(gets)*99/100], "failures": failures.Load() - failuresBefore,
	}
	if health != nil {
		result["unhealthyNodes"] = health.unhealthy()
	}
	json.NewEncoder(os.Stdout).Encode(result)
	return finished
}
