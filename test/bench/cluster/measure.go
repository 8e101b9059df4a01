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

type stat struct {
	name                    string
	cpuSeconds, residentMiB float64
}

// readStat reads a process's or a thread's directory of /proc. The result is empty if that has ended.
func readStat(directory string) stat {
	text, err := os.ReadFile(directory + "/stat")
	if err != nil {
		return stat{}
	}
	nameEnd := bytes.LastIndexByte(text, ')')
	fields := strings.Fields(string(text[nameEnd+2:]))
	number := func(i int) float64 { return must(strconv.ParseFloat(fields[i], 64)) }
	name := string(text[bytes.IndexByte(text, '(')+1 : nameEnd])
	return stat{name, (number(11) + number(12)) / ticksPerSecond, number(21) * float64(os.Getpagesize()) / (1 << 20)}
}

// sampleUsage notes the control plane's resident memory and returns its CPU seconds.
func sampleUsage() float64 {
	cpuSeconds, residentMiB := 0.0, 0.0
	for _, pid := range strings.Split(*pids, ",") {
		process := readStat("/proc/" + pid)
		if process.name == "" && pid != fmt.Sprint(killedPid.Load()) {
			fmt.Fprintf(os.Stderr, "process %q of the control plane has ended\n", pid)
			os.Exit(1)
		}
		cpuSeconds, residentMiB = cpuSeconds+process.cpuSeconds, residentMiB+process.residentMiB
	}
	samples.Lock()
	defer samples.Unlock()
	samples.peakMiB = max(samples.peakMiB, residentMiB)
	return cpuSeconds
}

func runSampler() {
	for ; ; time.Sleep(sampleInterval) {
		sampleUsage()
	}
}

type phase struct {
	name  string
	start func()
	done  func() bool
	// If set, it is called after the measurement, and adds to the result.
	outcome func() any
}

func immediately() bool { return true }

var phaseDeadline time.Time

// waitUntil returns whether done came true within the current phase's limit.
func waitUntil(done func() bool) bool {
	for ; !done(); time.Sleep(sampleInterval) {
		if time.Now().After(phaseDeadline) {
			return false
		}
	}
	return true
}

func measure(phase phase) map[string]any {
	samples.Lock()
	samples.getsMs, samples.peakMiB = nil, 0
	samples.Unlock()
	began, cpuBefore, failuresBefore := time.Now(), sampleUsage(), failures.Load()
	phaseDeadline = began.Add(*limit)
	phase.start()
	finished := waitUntil(phase.done)
	seconds, cpuSeconds := time.Since(began).Seconds(), sampleUsage()-cpuBefore

	samples.Lock()
	defer samples.Unlock()
	gets := samples.getsMs
	if len(gets) == 0 {
		gets = []float64{0}
	}
	sort.Float64s(gets)
	result := map[string]any{
		"phase": phase.name, "finished": finished, "seconds": seconds, "cpuSeconds": cpuSeconds, "peakMiB": samples.peakMiB,
		"p50Ms": gets[len(gets)/2], "p99Ms": gets[len(gets)*99/100], "failures": failures.Load() - failuresBefore,
	}
	if phase.outcome != nil {
		result["outcome"] = phase.outcome()
	}
	return result
}

// report prints a phase's result as a line of JSON, and returns whether the phase ended within the limit.
func report(result map[string]any) bool {
	json.NewEncoder(os.Stdout).Encode(result)
	return result["finished"].(bool)
}
