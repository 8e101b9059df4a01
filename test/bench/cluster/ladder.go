package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"
)

type serverProcess struct {
	Name, Host string
	Pid        int
}

func (server serverProcess) api() string { return server.Host + ":6443" }

// cluster is what run-agents.ts has started, and what to do with it.
var cluster struct {
	Servers              []serverProcess
	EtcdPid, PodsPerNode int
	PkiDir               string
	Sizes                []int
	MaxP99Ms             float64
}

// runAgents grows a cluster of agents from size to size, until one is too slow. Of several servers, it kills the leader.
func runAgents(planFile string) {
	if err := json.Unmarshal(must(os.ReadFile(planFile)), &[]any{&cluster, &traffic}); err != nil {
		panic(err)
	}
	debug.SetGCPercent(400)
	go runBystander()
	go runSampler()
	go watchDeployments()
	health := watchNodeHealth()
	*nodes, *deployments = 0, 0
	for _, size := range cluster.Sizes {
		isFast := true
		for _, phase := range growTo(size, health) {
			before := counters()
			result := measure(phase)
			for name, value := range counters() {
				result[name] = value - before[name]
			}
			result["nodes"], result["unhealthyNodes"], result["watchLagSeconds"] = size, health.unhealthy(), takeWatchLag().Seconds()
			if !report(result) {
				return
			}
			isFast = isFast && result["p99Ms"].(float64) <= cluster.MaxP99Ms
		}
		if !isFast {
			return
		}
	}
}

func growTo(size int, health *nodeHealth) []phase {
	oldNodes, oldDeployments, oldNamespaces := *nodes, *deployments, namespaces()
	*nodes, *deployments = size, max(1, size*cluster.PodsPerNode / *replicas)
	join := phase{name: "nodes", done: health.haveAllJoined, start: func() {
		agents := make([]*agent, *nodes-oldNodes)
		each(len(agents), func(i int) { agents[i] = registerAgent(oldNodes + i) })
		each(len(agents), func(i int) { agents[i].startWatches() })
		each(namespaces()-oldNamespaces, func(i int) { createNamespace(oldNamespaces + i) })
	}}
	up := phase{name: "up", done: allAvailableAt(1), start: func() {
		each(*deployments-oldDeployments, func(i int) { createApp(oldDeployments + i) })
	}}
	rest := phase{name: "idle", done: immediately, start: func() { time.Sleep(*idle) }}
	if len(cluster.Servers) > 1 {
		up, rest = withFailover(up)
	}
	return []phase{join, up, rest}
}

// counters returns the totals since the start. CPU times are those of the first server.
func counters() map[string]float64 {
	pid := cluster.Servers[0].Pid
	store := readStat(fmt.Sprint("/proc/", cluster.EtcdPid)).cpuSeconds
	for _, thread := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))) {
		// By Node 24's names. The addon's threads inherit that of the main thread.
		stat := readStat(thread)
		isNative := stat.name == "MainThread" && filepath.Base(thread) != fmt.Sprint(pid)
		if isNative || strings.HasPrefix(stat.name, "rocksdb") || stat.name == "WorkerThread" {
			store += stat.cpuSeconds
		}
	}
	return map[string]float64{
		"apiCpuSeconds": readStat(fmt.Sprintf("/proc/%d/task/%[1]d", pid)).cpuSeconds, "storeCpuSeconds": store, "loadCpuSeconds": readStat("/proc/self").cpuSeconds,
		"watchEvents": float64(watchEvents.Load()), "watchBytes": float64(watchBytes.Load()), "relists": float64(relists.Load()), "retries": float64(retries.Load()),
	}
}
