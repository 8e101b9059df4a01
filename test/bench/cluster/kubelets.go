package main

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	leases        = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
	leaseInterval = 10 * time.Second
	podWorkers    = 48
	deleteAtOnce  = `{"apiVersion":"v1","kind":"DeleteOptions","gracePeriodSeconds":0}`
)

func podIP(n int) string { return fmt.Sprintf("100.%d.%d.%d", 64+n>>16, n>>8&255, n&255) }

func microTime() string { return time.Now().UTC().Format("2006-01-02T15:04:05.000000Z") }

// registerNode creates a Ready node and renews its lease from then on. The nodes' renewals are spread over the interval.
func registerNode(i int) {
	name, capacity := fmt.Sprint("n", i), `{"cpu":"32","memory":"128Gi","pods":"110"}`
	call("POST", "/api/v1/nodes", fmt.Sprintf(`{"apiVersion":"v1","kind":"Node","metadata":{"name":%q,"labels":{"kubernetes.io/hostname":%[1]q,"topology.kubernetes.io/zone":"z%d"}},"status":{"capacity":%s,"allocatable":%[3]s,"conditions":[{"type":"Ready","status":"True"}]}}`, name, i%3, capacity))
	call("POST", leases, fmt.Sprintf(`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q},"spec":{"holderIdentity":%[1]q,"leaseDurationSeconds":40,"renewTime":%q}}`, name, microTime()))
	go func() {
		for time.Sleep(leaseInterval * time.Duration(i) / time.Duration(*nodes)); ; time.Sleep(leaseInterval) {
			call("PATCH", leases+"/"+name, `{"spec":{"renewTime":"`+microTime()+`"}}`)
		}
	}()
}

// runPods reports each bound pod as Ready, and confirms the deletion of each terminating one.
func runPods() {
	work := make(chan func(), 1<<20)
	for w := 0; w < podWorkers; w++ {
		go func() {
			for f := range work {
				f()
			}
		}()
	}
	started, deleted := map[string]bool{}, map[string]bool{}
	watch("/api/v1/pods", func(eventType string, meta metadata, spec struct{ NodeName string }, status struct{ Phase string }) {
		path := "/api/v1/namespaces/" + meta.Namespace + "/pods/" + meta.Name
		switch {
		case eventType == "DELETED" || spec.NodeName == "":
		case meta.DeletionTimestamp != "" && !deleted[meta.UID]:
			deleted[meta.UID] = true
			work <- func() { call("DELETE", path, deleteAtOnce) }
		case status.Phase == "Pending" && !started[meta.UID]:
			started[meta.UID] = true
			ip := podIP(len(started))
			work <- func() {
				call("PATCH", path+"/status", fmt.Sprintf(`{"status":{"phase":"Running","podIP":%q,"podIPs":[{"ip":%[1]q}],"conditions":[{"type":"Ready","status":"True","lastTransitionTime":%q}]}}`, ip, time.Now().UTC().Format(time.RFC3339)))
			}
		}
	})
}

// nodeHealth tracks the nodes that the control plane has taken for unhealthy, although all renew their leases.
type nodeHealth struct {
	lock sync.Mutex
	// A new node is NotReady and has that taint, which counts only if it stays or comes back.
	wasUntainted, marked map[string]bool
	podCIDRs             map[string]string
}

type nodeSpec struct {
	PodCIDR string
	Taints  []struct{ Key string }
}
type nodeStatus struct {
	Conditions []struct{ Type, Status string }
}

func watchNodeHealth() *nodeHealth {
	health := &nodeHealth{wasUntainted: map[string]bool{}, marked: map[string]bool{}, podCIDRs: map[string]string{}}
	go watch("/api/v1/nodes", func(_ string, meta metadata, spec nodeSpec, status nodeStatus) {
		if meta.Name == cluster.RealAgent.Name {
			return
		}
		health.lock.Lock()
		defer health.lock.Unlock()
		if spec.PodCIDR != "" {
			health.podCIDRs[meta.Name] = spec.PodCIDR
		}
		for _, condition := range status.Conditions {
			if condition.Type == "Ready" && condition.Status != "True" && health.wasUntainted[meta.Name] {
				health.marked[meta.Name] = true
			}
		}
		for _, taint := range spec.Taints {
			if health.wasUntainted[meta.Name] || taint.Key != "node.kubernetes.io/not-ready" {
				health.marked[meta.Name] = true
			}
		}
		if len(spec.Taints) == 0 {
			health.wasUntainted[meta.Name] = true
		}
	})
	return health
}

func (health *nodeHealth) haveAllJoined() bool {
	health.lock.Lock()
	defer health.lock.Unlock()
	return len(health.wasUntainted) == *nodes && len(health.podCIDRs) == *nodes
}

// podIP returns the address of the nth pod that a node starts, in the node's /24.
func (health *nodeHealth) podIP(node string, n int) string {
	health.lock.Lock()
	defer health.lock.Unlock()
	return fmt.Sprint(strings.TrimSuffix(health.podCIDRs[node], "0/24"), 2+n%250)
}

func (health *nodeHealth) unhealthy() int {
	health.lock.Lock()
	defer health.lock.Unlock()
	count := *nodes
	for name := range health.wasUntainted {
		if !health.marked[name] {
			count--
		}
	}
	return count
}
