package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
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

// isResting pauses the bystander, the prober and the reading of metrics.
var isResting atomic.Bool

var bystanderClient atomic.Pointer[http.Client]

// runBystander reads one object at a fixed rate, whether or not the previous read has returned.
func runBystander() {
	for bystanderClient.Store(newClient()); ; time.Sleep(bystanderInterval) {
		if isResting.Load() {
			continue
		}
		go func(began time.Time) {
			if code, text := once(bystanderClient.Load(), "GET", "/api/v1/namespaces/default", ""); code != 200 {
				fail("the bystander's get:", code, string(text))
			}
			samples.Lock()
			samples.getsMs = append(samples.getsMs, float64(time.Since(began).Microseconds())/1000)
			samples.Unlock()
		}(time.Now())
	}
}

func startObservers() {
	go runBystander()
	go runSampler()
	if *isBalsa {
		stalls.read()
		go stalls.run()
	}
	if *isBalsa && *profile != "" {
		go runProfiler()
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
	name string
	// If set, it is called before the measurement.
	prepare func()
	start   func()
	done    func() bool
	// If set, it is called after the measurement, and adds to the result.
	outcome func() any
}

// currentPhase has the number of nodes and the phase's name.
var currentPhase atomic.Value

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

// percentiles returns the median and the p99 of the bystander's gets in this phase.
func percentiles() (p50Ms, p99Ms float64) {
	samples.Lock()
	defer samples.Unlock()
	gets := samples.getsMs
	if len(gets) == 0 {
		return 0, 0
	}
	sort.Float64s(gets)
	return gets[len(gets)/2], gets[len(gets)*99/100]
}

// run returns whether the phase ended within its limit.
func (phase phase) run() bool {
	started := make(chan struct{})
	go func() {
		phase.start()
		close(started)
	}()
	select {
	case <-started:
		return waitUntil(phase.done)
	case <-time.After(time.Until(phaseDeadline)):
		return false
	}
}

func measure(phase phase) map[string]any {
	currentPhase.Store(fmt.Sprint(*nodes, "-", phase.name))
	if phase.prepare != nil {
		phaseDeadline = time.Now().Add(*limit)
		phase.prepare()
	}
	samples.Lock()
	samples.getsMs, samples.peakMiB = nil, 0
	samples.Unlock()
	began, cpuBefore, failuresBefore, before := time.Now(), sampleUsage(), failures.Load(), counters()
	phaseDeadline = began.Add(*limit)
	result := map[string]any{"phase": phase.name, "finished": phase.run()}
	result["seconds"], result["cpuSeconds"], result["failures"] = time.Since(began).Seconds(), sampleUsage()-cpuBefore, failures.Load()-failuresBefore
	for name, value := range counters() {
		result[name] = math.Round(1000*(value-before[name])) / 1000
	}
	result["p50Ms"], result["p99Ms"] = percentiles()
	samples.Lock()
	result["peakMiB"] = samples.peakMiB
	// A stall delays one of the bystander's gets by nearly all of its length.
	maxStallSeconds := math.Inf(1)
	if len(samples.getsMs) > 0 && !isResting.Load() {
		maxStallSeconds = slices.Max(samples.getsMs)/1000 + bystanderInterval.Seconds()
	}
	samples.Unlock()
	if phase.outcome != nil {
		result["outcome"] = phase.outcome()
	}
	if *isBalsa {
		result["stalls"] = stalls.take(maxStallSeconds)
	}
	return result
}

// report prints a phase's result as a line of JSON, and returns whether the phase ended within the limit.
func report(result map[string]any) bool {
	json.NewEncoder(os.Stdout).Encode(result)
	return result["finished"].(bool)
}
