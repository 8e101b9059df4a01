// This program plays the kubelets of many nodes against a control plane, and times what users wait for: Deployments, each with
// a Service, become available, roll to a new image, and go with their namespaces. It prints one line of JSON for each phase.
package main

import (
	"flag"
	"fmt"
	"sync"
	"time"
)

var (
	server      = flag.String("server", "", "URL of the API server")
	token       = flag.String("token", "", "bearer token")
	nodes       = flag.Int("nodes", 500, "nodes")
	deployments = flag.Int("deployments", 100, "Deployments")
	replicas    = flag.Int("replicas", 50, "pods of each Deployment")
	pids        = flag.String("pids", "", "the control plane's processes, for CPU time and memory")
	idle        = flag.Duration("idle", 15*time.Second, "pause between the last node and the first Deployment")
	limit       = flag.Duration("limit", 5*time.Minute, "longest phase")
	lastPhase   = flag.String("last-phase", "down", "up, roll or down")
	watchNodes  = flag.Bool("watch-nodes", false, "count the nodes that are marked NotReady or tainted")
	isBalsa     = flag.Bool("balsa", false, "read the stalls of the main thread from /metrics")
	profile     = flag.String("profile", "", "how the paths of Balsa's CPU profiles begin")
	agents      = flag.String("agents", "", "the plan of run-agents.ts: plays whole nodes instead")
)

const deploymentsPerNamespace = 20

func namespaces() int { return (*deployments + deploymentsPerNamespace - 1) / deploymentsPerNamespace }

func deploymentsPath(i int) string {
	return fmt.Sprintf("/apis/apps/v1/namespaces/load%d/deployments", i%namespaces())
}

func createNamespace(i int) {
	call("POST", "/api/v1/namespaces", fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"load%d"}}`, i))
}

func deleteNamespace(i int) { call("DELETE", fmt.Sprint("/api/v1/namespaces/load", i), "") }

func createApp(i int) {
	call("POST", fmt.Sprintf("/api/v1/namespaces/load%d/services", i%namespaces()), fmt.Sprintf(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"a%d"},"spec":{"selector":{"app":"a%[1]d"},"ports":[{"port":80}]}}`, i))
	call("POST", deploymentsPath(i), fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"a%d"},"spec":{"replicas":%d,"selector":{"matchLabels":{"app":"a%[1]d"}},"template":{"metadata":{"labels":{"app":"a%[1]d"}},"spec":{"containers":[{"name":"c","image":"app:1","resources":{"requests":{"cpu":"100m","memory":"128Mi"}}}]}}}}`, i, *replicas))
}

func rollApp(i int) {
	call("PATCH", fmt.Sprint(deploymentsPath(i), "/a", i), `{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"app:2"}]}}}}`)
}

type deploymentStatus struct{ Replicas, UpdatedReplicas, AvailableReplicas, ObservedGeneration int }

// available maps the name of a Deployment to its last generation that was fully available.
var available sync.Map

func watchDeployments() {
	watch("/apis/apps/v1/deployments", func(_ string, meta metadata, _ struct{}, status deploymentStatus) {
		if status.Replicas == *replicas && status.UpdatedReplicas == *replicas && status.AvailableReplicas == *replicas {
			available.Store(meta.Name, status.ObservedGeneration)
		}
	})
}

func allAvailableAt(generation int) func() bool {
	return func() bool {
		count := 0
		available.Range(func(_, observed any) bool {
			if observed.(int) == generation {
				count++
			}
			return true
		})
		return count == *deployments
	}
}

func allNamespacesGone() func() bool {
	gone := 0
	return func() bool {
		for gone < namespaces() && !exists(fmt.Sprint("/api/v1/namespaces/load", gone)) {
			gone++
		}
		return gone == namespaces()
	}
}

func main() {
	flag.Parse()
	if *agents != "" {
		runAgents(*agents)
		return
	}
	startObservers()
	var health *nodeHealth
	if *watchNodes {
		health = watchNodeHealth()
	}
	settle := func() {
		go runPods()
		go watchDeployments()
		each(namespaces(), createNamespace)
		time.Sleep(*idle)
	}
	phases := []phase{
		{name: "nodes", start: func() { each(*nodes, registerNode) }, done: immediately},
		{name: "idle", start: settle, done: immediately},
		{name: "up", start: func() { each(*deployments, createApp) }, done: allAvailableAt(1)},
		{name: "roll", start: func() { each(*deployments, rollApp) }, done: allAvailableAt(2)},
		{name: "down", start: func() { each(namespaces(), deleteNamespace) }, done: allNamespacesGone()},
	}
	for _, phase := range phases {
		result := measure(phase)
		if health != nil {
			result["unhealthyNodes"] = health.unhealthy()
		}
		if !report(result) || phase.name == *lastPhase {
			return
		}
	}
}
