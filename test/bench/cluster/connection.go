package main

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	defaultWindowBytes = 65535
	drainTime          = 30 * time.Second
)

var tunnelAlpns = []string{"balsa-tunnel/3", "balsa-tunnel/2"}

// connection is a minimal HTTP/2 client. Unlike net/http, it hands response data over without a copy or another goroutine,
// which leaves the cores to the server. Request bodies are small, so it ignores the server's windows.
type connection struct {
	socket     net.Conn
	closed     chan struct{}
	unrefilled uint32
	onStatus   func([]byte)
	// In nanoseconds since 1970.
	readAt atomic.Int64

	lock    sync.Mutex
	framer  *http2.Framer
	output  bytes.Buffer
	block   bytes.Buffer
	encoder *hpack.Encoder
	streams map[uint32]*stream
	nextID  uint32
}

// exchange is a request, and the receivers of its response.
type exchange struct {
	method, path, accept, contentType, body string
	// If set, it is called when a response with status 200 begins.
	onBegin func(contentType string)
	onData  func([]byte)
	// If set, closing it ends the request.
	cancel <-chan struct{}
}

type stream struct {
	exchange
	status     int
	unrefilled uint32
	ended      chan struct{}
}

func dialTLS(address, serverName string, alpns []string, certificates []tls.Certificate, timeout time.Duration) (net.Conn, error) {
	config := &tls.Config{InsecureSkipVerify: true, ServerName: serverName, Certificates: certificates, NextProtos: alpns}
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout, KeepAlive: cmp.Or(traffic.KeepAliveMs.duration(), -1)}, "tcp", address, config)
}

// connect opens a tunnel if onStatus is set, which then gets the body of each request from the server.
func connect(address, serverName string, certificates []tls.Certificate, timeout time.Duration, onStatus func([]byte)) (*connection, error) {
	alpns := []string{"h2"}
	if onStatus != nil {
		alpns = tunnelAlpns
	}
	socket, err := dialTLS(address, serverName, alpns, certificates, timeout)
	if err != nil {
		return nil, err
	}
	c := &connection{socket: socket, onStatus: onStatus, closed: make(chan struct{}), streams: map[uint32]*stream{}, nextID: 1}
	input := bufio.NewReaderSize(socket, 64)
	c.framer, c.encoder = http2.NewFramer(&c.output, input), hpack.NewEncoder(&c.block)
	c.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	c.framer.SetReuseFrames()
	// In a tunnel the server is the HTTP/2 client. If its preface fails to come, so does the first frame.
	if onStatus != nil {
		io.CopyN(io.Discard, input, int64(len(http2.ClientPreface)))
	} else {
		c.output.WriteString(http2.ClientPreface)
	}
	c.write(func() {
		if traffic.WindowBytes == 0 {
			c.framer.WriteSettings()
			return
		}
		c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: traffic.WindowBytes})
		c.framer.WriteWindowUpdate(0, traffic.WindowBytes-defaultWindowBytes)
	})
	go c.read()
	return c, nil
}

func (c *connection) isOpen() bool { return !isClosed(c.closed) }

// write sends the frames that f writes in one piece.
func (c *connection) write(f func()) {
	c.lock.Lock()
	defer c.lock.Unlock()
	f()
	if _, err := c.output.WriteTo(c.socket); err != nil {
		c.socket.Close()
	}
}

// pingEvery holds no goroutine between pings.
func (c *connection) pingEvery(interval time.Duration) {
	var check func()
	check = func() {
		wait := interval - time.Since(time.Unix(0, c.readAt.Load()))
		if wait <= 0 || traffic.RarePingMs == 0 {
			c.write(func() { c.framer.WritePing(false, [8]byte{}) })
			wait = interval
		}
		if c.isOpen() {
			time.AfterFunc(wait, check)
		}
	}
	time.AfterFunc(interval, check)
}

// drain asks the server to end the watches, and leaves the other requests time to finish.
func (c *connection) drain() {
	c.write(func() { c.framer.WriteGoAway(0, http2.ErrCodeNo, nil) })
	time.AfterFunc(drainTime, func() { c.socket.Close() })
}

// request returns the status once the response has ended, or 0 if it was cut off.
func (c *connection) request(e exchange) int {
	s := &stream{exchange: e, ended: make(chan struct{})}
	var id uint32
	c.write(func() {
		id = c.nextID
		c.streams[id], c.nextID = s, id+2
		c.block.Reset()
		for _, field := range [][2]string{{":method", e.method}, {":scheme", "https"}, {":authority", "balsa"}, {":path", e.path}, {"accept", e.accept}, {"user-agent", "balsad"}, {"content-type", e.contentType}} {
			c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.block.Bytes(), EndHeaders: true, EndStream: e.body == ""})
		if e.body != "" {
			c.framer.WriteData(id, true, []byte(e.body))
		}
	})
	select {
	case <-s.ended:
		return s.status
	case <-e.cancel:
		c.write(func() {
			delete(c.streams, id)
			c.framer.WriteRSTStream(id, http2.ErrCodeCancel)
		})
		return 0
	case <-c.closed:
		return 0
	}
}

func (c *connection) read() {
	defer close(c.closed)
	defer c.socket.Close()
	for {
		frame, err := c.framer.ReadFrame()
		if err != nil {
			return
		}
		c.readAt.Store(time.Now().UnixNano())
		if frame.Header().StreamID != 0 && c.onStatus != nil {
			c.onTunnelFrame(frame)
		} else if frame.Header().StreamID != 0 {
			c.onStreamFrame(frame)
		} else if settings, ok := frame.(*http2.SettingsFrame); ok && !settings.IsAck() {
			c.write(func() { c.framer.WriteSettingsAck() })
		} else if ping, ok := frame.(*http2.PingFrame); ok && !ping.IsAck() {
			c.write(func() { c.framer.WritePing(true, ping.Data) })
		}
	}
}

// onTunnelFrame takes each request for a status, which is small enough for one frame.
func (c *connection) onTunnelFrame(frame http2.Frame) {
	data, isData := frame.(*http2.DataFrame)
	if !isData {
		return
	}
	if c.refill(0, &c.unrefilled, data.Length); data.Length > 0 {
		c.onStatus(data.Data())
	}
	if data.StreamEnded() {
		c.write(func() {
			c.block.Reset()
			c.encoder.WriteField(hpack.HeaderField{Name: ":status", Value: "204"})
			c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: data.StreamID, BlockFragment: c.block.Bytes(), EndHeaders: true, EndStream: true})
		})
	}
}

func (c *connection) onStreamFrame(frame http2.Frame) {
	header := frame.Header()
	ends := header.Flags.Has(http2.FlagDataEndStream) || header.Type == http2.FrameRSTStream
	c.lock.Lock()
	s := c.streams[header.StreamID]
	if ends {
		delete(c.streams, header.StreamID)
	}
	c.lock.Unlock()
	if header.Type == http2.FrameData {
		c.refill(0, &c.unrefilled, header.Length)
	}
	if s == nil {
		return
	}
	switch frame := frame.(type) {
	case *http2.MetaHeadersFrame:
		if s.status == 0 {
			if s.status, _ = strconv.Atoi(frame.PseudoValue("status")); s.status == 200 && s.onBegin != nil {
				s.onBegin(contentTypeIn(frame))
			}
		}
	case *http2.RSTStreamFrame:
		s.status = 0
	case *http2.DataFrame:
		if header.Length > 0 {
			s.onData(frame.Data())
		}
		c.refill(header.StreamID, &s.unrefilled, header.Length)
	}
	if ends {
		close(s.ended)
	}
}

func contentTypeIn(frame *http2.MetaHeadersFrame) string {
	for _, field := range frame.Fields {
		if field.Name == "content-type" {
			return field.Value
		}
	}
	return ""
}

// refill widens a window again when half of it is used.
func (c *connection) refill(id uint32, unrefilled *uint32, received uint32) {
	if *unrefilled += received; *unrefilled > max(traffic.WindowBytes, defaultWindowBytes)/2 {
		c.write(func() { c.framer.WriteWindowUpdate(id, *unrefilled) })
		*unrefilled = 0
	}
}
