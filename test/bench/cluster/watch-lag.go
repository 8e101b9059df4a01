package main

import (
	"strconv"
	"sync"
	"time"
)

// watchLag finds how late events reach the agents: from when any agent first saw that revision or a later one.
var watchLag struct {
	sync.Mutex
	seenAt  []time.Time
	longest time.Duration
}

func noteRevision(version string, isEvent bool) {
	revision, _ := strconv.Atoi(version)
	now := time.Now()
	watchLag.Lock()
	defer watchLag.Unlock()
	for len(watchLag.seenAt) <= revision {
		watchLag.seenAt = append(watchLag.seenAt, now)
	}
	if isEvent {
		watchLag.longest = max(watchLag.longest, now.Sub(watchLag.seenAt[revision]))
	}
}

// takeWatchLag returns the longest lag since its last call.
func takeWatchLag() (longest time.Duration) {
	watchLag.Lock()
	defer watchLag.Unlock()
	longest, watchLag.longest = watchLag.longest, 0
	return longest
}
