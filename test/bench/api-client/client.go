// The client of the api-client benchmark: client-go's typed ConfigMap client with a bearer token and no rate limit.
// One run sends one kind of request and prints one line of JSON. The first failed request ends it with exit code 1.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
)

var (
	server      = flag.String("server", "", "URL of the API server")
	caFile      = flag.String("ca-file", "", "CA of the serving certificate")
	tokenFile   = flag.String("token-file", "", "service account token")
	namespace   = flag.String("namespace", "", "namespace of the ConfigMaps")
	contentType = flag.String("content-type", "application/json", "encoding of requests and responses")
	verb        = flag.String("verb", "", "fill, get, list, patch or create")
	objects     = flag.Int64("objects", 0, "ConfigMaps that fill creates and that get, list and patch expect")
	workers     = flag.Int("workers", 0, "requests in flight")
	warmUp      = flag.Duration("warm-up", 0, "time before responses count")
	duration    = flag.Duration("duration", 0, "time for which responses count")
)

// A request is given a number that no other request of the run has.
type request func(number int64) error

func itemName(number int64) string { return fmt.Sprintf("item-%d", number%*objects) }

// configMap returns an object of about 1 KiB as it is stored.
func configMap(name string) *corev1.ConfigMap {
	data := make([]byte, 700)
	for i := range data {
		data[i] = byte('a' + rand.Intn(26))
	}
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{"data": string(data)}}
}

func requests(client typedcorev1.ConfigMapInterface) map[string]request {
	ctx := context.Background()
	run := time.Now().UnixNano()
	return map[string]request{
		"fill": func(number int64) error {
			_, err := client.Create(ctx, configMap(itemName(number)), metav1.CreateOptions{})
			return err
		},
		"create": func(number int64) error {
			_, err := client.Create(ctx, configMap(fmt.Sprintf("new-%d-%d", run, number)), metav1.CreateOptions{})
			return err
		},
		"get": func(number int64) error {
			_, err := client.Get(ctx, itemName(number), metav1.GetOptions{})
			return err
		},
		"list": func(int64) error {
			list, err := client.List(ctx, metav1.ListOptions{})
			if err == nil && int64(len(list.Items)) < *objects {
				return fmt.Errorf("the list has %d of %d objects", len(list.Items), *objects)
			}
			return err
		},
		// Every patch sets a new value: a patch that changes nothing is not written to the store.
		"patch": func(number int64) error {
			patch := fmt.Sprintf(`{"metadata":{"labels":{"n":"%d-%d"}}}`, run, number)
			_, err := client.Patch(ctx, itemName(number), types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{})
			return err
		},
	}
}

// load calls send from all workers while more returns true, and returns the latencies of the responses between from and until.
func load(send request, more func(number int64) bool, from, until time.Time) []time.Duration {
	var next atomic.Int64
	var group sync.WaitGroup
	latencies := make([][]time.Duration, *workers)
	for worker := range latencies {
		group.Add(1)
		go func(own *[]time.Duration) {
			defer group.Done()
			for number := next.Add(1) - 1; more(number); number = next.Add(1) - 1 {
				sent := time.Now()
				if err := send(number); err != nil {
					log.Fatalf("%s: %v", *verb, err)
				}
				if now := time.Now(); now.After(from) && now.Before(until) {
					*own = append(*own, now.Sub(sent))
				}
			}
		}(&latencies[worker])
	}
	group.Wait()
	return slices.Concat(latencies...)
}

// cpuMs returns the CPU time that this process has used.
func cpuMs() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e6
}

func main() {
	flag.Parse()
	client := typedcorev1.NewForConfigOrDie(&rest.Config{
		Host:            *server,
		BearerTokenFile: *tokenFile,
		TLSClientConfig: rest.TLSClientConfig{CAFile: *caFile},
		ContentConfig:   rest.ContentConfig{ContentType: *contentType, AcceptContentTypes: *contentType},
		QPS:             -1,
		// On loopback, gzip only costs the server that applies it.
		DisableCompression: true,
	})
	send, known := requests(client.ConfigMaps(*namespace))[*verb]
	if !known {
		log.Fatalf("-verb: unknown verb %q", *verb)
	}
	from := time.Now().Add(*warmUp)
	until := from.Add(*duration)
	more := func(int64) bool { return time.Now().Before(until) }
	if *verb == "fill" {
		more = func(number int64) bool { return number < *objects }
	}
	var sent atomic.Int64
	counted := func(number int64) error {
		sent.Add(1)
		return send(number)
	}
	latencies := load(counted, more, from, until)
	slices.Sort(latencies)
	result := map[string]float64{"perSecond": 0, "p99Ms": 0, "sent": float64(sent.Load()), "cpuMs": cpuMs()}
	if count := len(latencies); count > 0 {
		result["perSecond"] = float64(count) / duration.Seconds()
		result["p99Ms"] = latencies[count*99/100].Seconds() * 1000
	}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}
