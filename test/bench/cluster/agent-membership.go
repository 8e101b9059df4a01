// What an agent does besides using the API's resources: its certificates, tunnels, and checks of membership and readiness.
package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

type identity struct {
	Name, User string
	Groups     []string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var agentKey = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
var clusterCA = sync.OnceValue(func() tls.Certificate {
	ca := must(tls.LoadX509KeyPair(cluster.PkiDir+"/ca.crt", cluster.PkiDir+"/ca.key"))
	ca.Leaf = must(x509.ParseCertificate(ca.Certificate[0]))
	return ca
})

func issueCertificate(identity identity, a *agent) []tls.Certificate {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: a.fill(identity.User), Organization: identity.Groups, OrganizationalUnit: []string{a.name}},
		NotBefore:   time.Now().Add(-time.Minute),
		NotAfter:    time.Now().Add(24 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.ParseIP(a.ip)},
	}
	der := must(x509.CreateCertificate(rand.Reader, template, clusterCA().Leaf, agentKey.Public(), clusterCA().PrivateKey))
	return []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: agentKey}}
}

func (a *agent) followServers(choice *serverChoice) {
	certificates := a.clients["kubelet"].certificates
	for i, server := range cluster.Servers {
		go keepTunnel(i, certificates, choice)
		if len(cluster.Servers) > 1 && traffic.ReadinessMs > 0 {
			every(traffic.ReadinessMs, nil, readinessCheck(server, certificates))
		}
	}
	checkMembership := membershipCheck(belongRequest(certificates[0]))
	if traffic.MembershipMs > 0 {
		every(traffic.MembershipMs, nil, checkMembership)
	} else {
		checkMembership()
	}
}

func keepTunnel(server int, certificates []tls.Certificate, choice *serverChoice) {
	onStatus := func(text []byte) { choice.learn(server, decode[*serverStatus](text)) }
	for failed := 0; ; failed++ {
		if tunnel, err := connect(cluster.Servers[server].api(), "", certificates, 5*time.Second, onStatus); err == nil {
			tunnel.pingEvery(traffic.TunnelPingMs.duration())
			<-tunnel.closed
			failed = 0
		}
		choice.learn(server, nil)
		time.Sleep(jittered(100*time.Millisecond<<min(failed, 4)) + choice.jitter())
	}
}

// readinessCheck returns a function that asks for /readyz over HTTP/1.1. A late answer costs the connection.
func readinessCheck(server serverProcess, certificates []tls.Certificate) func() {
	const timeout = 10 * time.Second
	var socket net.Conn
	return func() {
		if socket == nil {
			dialed, err := dialTLS(server.api(), "", []string{"http/1.1"}, certificates, timeout)
			if err != nil {
				return
			}
			socket = dialed
		}
		socket.SetDeadline(time.Now().Add(timeout))
		io.WriteString(socket, "GET /readyz HTTP/1.1\r\nHost: balsa\r\n\r\n")
		if response, err := http.ReadResponse(bufio.NewReaderSize(socket, 512), nil); err != nil || response.Body.Close() != nil {
			socket.Close()
			socket = nil
		}
	}
}

// belongRequest returns a gRPC frame with a BelongRequest of join.proto.
func belongRequest(certificate tls.Certificate) string {
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})
	hash := sha256.Sum256(text)
	var message []byte
	for i, field := range [][]byte{text, must(ecdsa.SignASN1(rand.Reader, agentKey, hash[:]))} {
		message = append(binary.AppendUvarint(append(message, byte(i+1)<<3|2), uint64(len(field))), field...)
	}
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + string(message)
}

// membershipCheck returns a function that asks one server after the other. A periodic check keeps its connection.
func membershipCheck(message string) func() {
	connections := make([]*connection, len(cluster.Servers))
	return func() {
		for i, server := range cluster.Servers {
			if connections[i] == nil || !connections[i].isOpen() {
				if connections[i], _ = connect(server.api(), "join.balsa.invalid", nil, 30*time.Second, nil); connections[i] == nil {
					continue
				}
			}
			// An error has no message.
			received := 0
			connections[i].request(exchange{method: "POST", path: "/balsa.join.v1.Join/Belong", accept: "*/*", contentType: "application/grpc", body: message, onData: func(data []byte) { received += len(data) }})
			if traffic.MembershipMs == 0 {
				connections[i].socket.Close()
			}
			if received > 0 {
				return
			}
		}
		fail("no server answers the membership check")
	}
}
