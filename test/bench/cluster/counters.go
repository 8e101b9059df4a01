package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// counters returns the totals since the start of a run with whole nodes. Those that name no server are the leader's.
func counters() map[string]float64 {
	if len(cluster.Servers) == 0 {
		return nil
	}
	pid := cluster.Servers[leader].Pid
	apiThread := fmt.Sprintf("/proc/%d/task/%[1]d", pid)
	store := readStat(fmt.Sprint("/proc/", cluster.EtcdPid)).cpuSeconds
	for _, thread := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))) {
		// By Node's names. The addon's threads inherit that of the main thread.
		stat := readStat(thread)
		isNative := stat.name == "MainThread" && thread != apiThread
		if isNative || strings.HasPrefix(stat.name, "rocksdb") || stat.name == "WorkerThread" {
			store += stat.cpuSeconds
		}
	}
	totals := map[string]float64{
		"leaderCpuSeconds": readStat(fmt.Sprint("/proc/", pid)).cpuSeconds, "apiCpuSeconds": readStat(apiThread).cpuSeconds, "storeCpuSeconds": store,
		"loadCpuSeconds": readStat("/proc/self").cpuSeconds, "idleCpuSeconds": (numberIn("/proc/stat", 4) + numberIn("/proc/stat", 5)) / ticksPerSecond,
		// For a core.
		"apiWaitSeconds": numberIn(apiThread+"/schedstat", 1) / 1e9,
		"watchEvents":    float64(watchEvents.Load()), "watchBytes": float64(watchBytes.Load()), "viewBytes": float64(viewBytes.Load()), "relists": float64(relists.Load()), "retries": float64(retries.Load()),
	}
	for i, server := range cluster.Servers {
		totals[fmt.Sprint("apiCpuSecondsOfServer", i)] = readStat(fmt.Sprintf("/proc/%d/task/%[1]d", server.Pid)).cpuSeconds
	}
	return totals
}

// numberIn returns a word of a file, or 0 if there is no such file.
func numberIn(path string, index int) float64 {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	return must(strconv.ParseFloat(strings.Fields(string(text))[index], 64))
}
