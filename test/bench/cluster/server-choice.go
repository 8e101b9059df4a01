package main

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/rand"
	"sync"
	"time"
)

// Those of daemon/membership/join/server-choice.ts.
const (
	firstStatusWait = time.Second
	holdBeforeMove  = 10 * time.Second
	movePerNode     = 50 * time.Millisecond
	jitterPerNode   = 5 * time.Millisecond
	maxJitter       = 10 * time.Second
)

// serverStatus is what a server sends through a tunnel.
type serverStatus struct {
	IsReady, IsLeader, IsLagging bool
	Nodes                        int
}

// serverChoice picks the server for all clients of an agent, as a real one does. Where servers send no status, it begins with any
// and takes the next when that fails.
type serverChoice struct {
	node string
	// Is called when the clients' connections to a server are to end: at once, or after their requests.
	onDeparture func(server int, isUrgent bool)
	informed    chan struct{}

	lock sync.Mutex
	// Nil for a server that was tried and has no status.
	statuses       map[int]*serverStatus
	current, nodes int
	move           *plannedMove
}

type plannedMove struct {
	to       int
	isUrgent bool
}

func newServerChoice(node string, onDeparture func(int, bool)) *serverChoice {
	return &serverChoice{node: node, onDeparture: onDeparture, informed: make(chan struct{}), statuses: map[int]*serverStatus{}, current: rand.Intn(len(cluster.Servers))}
}

// waitUntilInformed returns when each server has answered, or a second has passed.
func (c *serverChoice) waitUntilInformed() {
	if len(cluster.Servers) > 1 {
		select {
		case <-c.informed:
		case <-time.After(firstStatusWait):
		}
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.inform()
}

func (c *serverChoice) inform() {
	if !isClosed(c.informed) {
		close(c.informed)
	}
}

func (c *serverChoice) server() int {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.current
}

// jitter returns a random delay for what all nodes would else ask of a server at the same moment.
func (c *serverChoice) jitter() time.Duration {
	c.lock.Lock()
	defer c.lock.Unlock()
	return time.Duration(rand.Float64() * float64(min(time.Duration(c.nodes)*jitterPerNode, maxJitter)))
}

func (c *serverChoice) learn(server int, status *serverStatus) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.statuses[server] = status; status != nil {
		c.nodes = status.Nodes
	}
	if isClosed(c.informed) {
		c.planMove()
		return
	}
	if best, isThere := c.best(); isThere {
		c.current = best
	}
	if len(c.statuses) == len(cluster.Servers) {
		c.inform()
	}
}

// failed is told of a server that takes no connection.
func (c *serverChoice) failed(server int) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if server != c.current || len(cluster.Servers) == 1 {
		return
	}
	c.statuses[server], c.move = nil, nil
	best, isThere := c.best()
	if !isThere {
		best = (server + 1) % len(cluster.Servers)
	}
	c.current = best
	go c.onDeparture(server, false)
}

func (c *serverChoice) planMove() {
	best, isThere := c.best()
	if !isThere || best == c.current {
		c.move = nil
		return
	}
	status := c.statuses[c.current]
	move := &plannedMove{to: best, isUrgent: status != nil && !status.IsReady}
	if c.move != nil && *c.move == *move {
		return
	}
	delay := holdBeforeMove + time.Duration(rand.Float64()*float64(c.nodes)*float64(movePerNode))
	if c.move = move; move.isUrgent {
		delay = 0
	}
	time.AfterFunc(delay, func() {
		c.lock.Lock()
		defer c.lock.Unlock()
		if c.move == move {
			go c.onDeparture(c.current, move.isUrgent)
			c.current, c.move = move.to, nil
		}
	})
}

// best ranks the ready servers by weighted rendezvous hashing. Those that lag come last.
func (c *serverChoice) best() (best int, isThere bool) {
	for _, mayLag := range []bool{false, true} {
		candidates, followers, highest := map[int]bool{}, 0, -1.0
		for server, status := range c.statuses {
			if status != nil && status.IsReady && (mayLag || !status.IsLagging) {
				if candidates[server] = status.IsLeader; !status.IsLeader {
					followers++
				}
			}
		}
		for server, isLeader := range candidates {
			weight := 1.0
			if isLeader && followers < 2 {
				weight = 1.0 / 3
			} else if isLeader {
				weight = 0
			}
			sum := sha256.Sum256([]byte(c.node + " https://" + cluster.Servers[server].api()))
			hash := float64(binary.BigEndian.Uint64(sum[:])>>16+1) / (1<<48 + 1)
			if score := weight / -math.Log(hash); score > highest {
				best, highest = server, score
			}
		}
		if len(candidates) > 0 {
			return best, true
		}
	}
	return 0, false
}
