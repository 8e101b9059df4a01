package main

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const networkViewType = "application/vnd.balsa.network-view.v1"

// informer lists and watches as daemon/client/list-and-watch.ts does, but reads only the revisions.
type informer struct {
	client       *agentClient
	path, accept string
	isBare       bool
	stop         <-chan struct{}
	// If set, it gets each object that is listed, added or being deleted.
	onObject func(metadata)
	// If set, the informer reads all that it gets, and tells probe which changes are in it.
	isChecked bool
	probe     *probe
	// The informer has every change up to this. It is 0 until the first list has ended.
	revision atomic.Int64
	mustList bool
}

func (i *informer) run(onSynced func()) {
	if strings.Contains(i.path, "?") {
		i.path += "&"
	} else {
		i.path += "?"
	}
	i.mustList = true
	i.countClosed(1)
	for failed := 0; !isClosed(i.stop); {
		if i.isBare || !i.mustList || i.list() {
			onSynced()
			if i.watch() {
				failed = 0
				continue
			}
		}
		time.Sleep(jittered(min(800*time.Millisecond<<min(failed, 6), 30*time.Second)))
		failed++
	}
}

// countClosed leaves out the watches that come and go with pods.
func (i *informer) countClosed(change int64) {
	if i.stop == nil {
		closedWatches.Add(change)
	}
}

// jittered returns between once and twice the delay.
func jittered(delay time.Duration) time.Duration {
	return delay + time.Duration(rand.Int63n(int64(delay)))
}

// get passes a good response's body to the receiver that receiverFor returns, and returns the status.
func (i *informer) get(query string, receiverFor func(contentType string) func([]byte)) int {
	receive := func([]byte) {}
	return i.client.request(exchange{
		method: "GET", path: i.path + query, accept: i.accept, contentType: "application/json", cancel: i.stop,
		onBegin: func(contentType string) { receive = receiverFor(contentType) },
		onData: func(data []byte) {
			watchBytes.Add(int64(len(data)))
			receive(data)
		},
	})
}

func (i *informer) list() bool {
	var text []byte
	var revision int64
	code := i.get("resourceVersion=0", func(contentType string) func([]byte) {
		if strings.HasPrefix(contentType, networkViewType) {
			return i.viewFrames(func(ofBatch int64) { revision = ofBatch })
		}
		return func(data []byte) {
			if i.onObject != nil || i.isChecked || len(text) < 256 {
				text = append(text, data...)
			}
		}
	})
	if code != 200 {
		noteRetry("GET", i.path, code)
		return false
	}
	if text != nil {
		revision = revisionOf(listVersionOf(text))
		i.check(text)
	}
	if revision == 0 {
		fail(i.path, "was listed without a revision")
		return false
	}
	if i.onObject != nil {
		for _, item := range itemsOf(text) {
			i.onObject(item)
		}
	}
	i.revision.Store(revision)
	i.mustList = false
	return true
}

// watch returns when the watch has ended, with whether to go on at once.
func (i *informer) watch() bool {
	var hasBegun, hasExpired atomic.Bool
	onEvent := func(kind string, object []byte) {
		if watchEvents.Add(1); kind == "ERROR" {
			hasExpired.Store(true)
			return
		}
		i.check(object)
		i.revision.Store(revisionOf(versionOf(object)))
		if i.onObject != nil && (kind == "ADDED" || isBeingDeleted(object)) {
			i.onObject(metadataOf(object))
		}
	}
	query := fmt.Sprintf("watch=true&allowWatchBookmarks=true&timeoutSeconds=%d&resourceVersion=%d", 300+rand.Intn(300), i.revision.Load())
	if i.isBare {
		query = "watch=true&resourceVersion=0"
	}
	code := i.get(query, func(contentType string) func([]byte) {
		hasBegun.Store(true)
		i.countClosed(-1)
		switch {
		case strings.HasPrefix(contentType, networkViewType):
			return i.viewFrames(func(revision int64) {
				watchEvents.Add(1)
				i.revision.Store(revision)
			})
		case strings.HasPrefix(contentType, protobufType):
			return protobufEvents(onEvent)
		}
		return jsonEvents(onEvent)
	})
	if hasBegun.Load() {
		i.countClosed(1)
	}
	if i.mustList = code == 410 || hasExpired.Load(); i.mustList {
		relists.Add(1)
	}
	return hasBegun.Load() || i.mustList
}

func (i *informer) check(content []byte) {
	if i.isChecked && i.probe != nil {
		i.probe.findMarkers(content)
	}
}

// viewFrames returns a receiver of the network view. A frame is the length of its payload, its revision and the payload.
func (i *informer) viewFrames(onBatch func(revision int64)) func([]byte) {
	var header [12]byte
	var filled, missing int
	var payload []byte
	return func(data []byte) {
		viewBytes.Add(int64(len(data)))
		for len(data) > 0 {
			if filled < len(header) {
				count := copy(header[filled:], data)
				if filled, data = filled+count, data[count:]; filled < len(header) {
					return
				}
				missing = int(binary.BigEndian.Uint32(header[:4]))
			}
			count := min(missing, len(data))
			if i.isChecked {
				payload = append(payload, data[:count]...)
			}
			if missing, data = missing-count, data[count:]; missing > 0 {
				return
			}
			if len(payload) > 0 {
				text, err := io.ReadAll(flate.NewReader(bytes.NewReader(payload)))
				if err != nil || !json.Valid(text) {
					fail(i.path, "has a frame that is no deflated JSON:", err)
				}
				i.check(text)
			}
			filled, payload = 0, nil
			// Only the last frame of a batch has a revision.
			if revision := int64(binary.BigEndian.Uint64(header[4:])); revision > 0 {
				onBatch(revision)
			}
		}
	}
}

// jsonEvents returns a receiver of a watch in JSON.
func jsonEvents(onEvent func(kind string, object []byte)) func([]byte) {
	var partial []byte
	return func(data []byte) {
		for len(data) > 0 {
			line, rest, isWhole := bytes.Cut(data, []byte("\n"))
			if data = rest; !isWhole || len(partial) > 0 {
				partial = append(partial, line...)
				line = partial
			}
			if isWhole {
				_, object, _ := bytes.Cut(line, []byte(`"object":`))
				onEvent(firstValue(line, "type"), bytes.TrimSuffix(object, []byte("}")))
				partial = partial[:0]
			}
		}
	}
}

func revisionOf(version string) int64 {
	revision, _ := strconv.ParseInt(version, 10, 64)
	return revision
}
