// Drives an API with the official Go client, over protobuf, as controllers and operators do:
//
//	go run . KUBECONFIG [CHECK...]
//
// Prints a line for each check and ends with 1 if one failed.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

const protobuf = "application/vnd.kubernetes.protobuf"

// suite is what each check works with: clients that speak protobuf, and the configuration of one that speaks JSON.
type suite struct {
	context.Context
	*kubernetes.Clientset
	protobuf *rest.Config
	json     *rest.Config
}

type check struct {
	name string
	run  func(*suite) error
}

var checks = slices.Concat(kindChecks, requestChecks, machineryChecks)

func main() {
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[1])
	if err != nil {
		panic(err)
	}
	klog.SetLogger(logr.Discard())
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	wire := rest.CopyConfig(config)
	wire.ContentType = protobuf
	wire.AcceptContentTypes = protobuf + ",application/json"
	clients := kubernetes.NewForConfigOrDie(wire)
	// An API alone has no controller that makes the account of pods.
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
	_, err = clients.CoreV1().ServiceAccounts("default").Create(context.Background(), account, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		panic(err)
	}
	failed := false
	for _, check := range checks {
		if len(os.Args) > 2 && !slices.Contains(os.Args[2:], check.name) {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		err := run(check, &suite{ctx, clients, wire, config})
		cancel()
		if err != nil {
			failed = true
			fmt.Printf("not ok %s: %v\n", check.name, err)
		} else {
			fmt.Printf("ok %s\n", check.name)
		}
	}
	if failed {
		os.Exit(1)
	}
}

func run(check check, suite *suite) (err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("panic: %v", failure)
		}
	}()
	return check.run(suite)
}
