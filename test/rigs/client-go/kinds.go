package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	_ "embed"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"reflect"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
)

//go:embed kinds.yaml
var kinds string

var kindChecks = []check{{"every kind is the same over protobuf as over JSON", everyKind}}

func everyKind(s *suite) error {
	if err := apiextensions.AddToScheme(scheme.Scheme); err != nil {
		return err
	}
	groups, err := restmapper.GetAPIGroupResources(discovery.NewDiscoveryClientForConfigOrDie(s.protobuf))
	if err != nil {
		return err
	}
	mapper := restmapper.NewDiscoveryRESTMapper(groups)
	var failures []error
	for _, manifest := range strings.Split(strings.Replace(kinds, "REQUEST", certificateRequest(), 1), "\n---\n") {
		object, kind, err := scheme.Codecs.UniversalDeserializer().Decode([]byte(manifest), nil, nil)
		if err != nil {
			return fmt.Errorf("%w in %s", err, manifest)
		}
		mapping, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
		if err == nil {
			err = oneKind(s, object, mapping)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("\n  %s: %w", kind.Kind, err))
		}
	}
	return errors.Join(failures...)
}

func clientFor(config *rest.Config, version schema.GroupVersion) *rest.RESTClient {
	config = rest.CopyConfig(config)
	config.GroupVersion = &version
	config.APIPath = "/apis"
	if version.Group == "" {
		config.APIPath = "/api"
	}
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	client, err := rest.RESTClientFor(config)
	if err != nil {
		panic(err)
	}
	return client
}

// oneKind creates, reads, lists, watches, updates, patches and deletes an object; what protobuf says must be what JSON says.
func oneKind(s *suite, object runtime.Object, mapping *meta.RESTMapping) error {
	binary := clientFor(s.protobuf, mapping.GroupVersionKind.GroupVersion())
	text := clientFor(s.json, mapping.GroupVersionKind.GroupVersion())
	resource := mapping.Resource.Resource
	namespaced := mapping.Scope.Name() == meta.RESTScopeNameNamespace
	name := must(meta.Accessor(object)).GetName()
	empty := func() runtime.Object { return must(scheme.Scheme.New(mapping.GroupVersionKind)) }

	created := empty()
	if err := binary.Post().NamespaceIfScoped("default", namespaced).Resource(resource).Body(object).Do(s).Into(created); err != nil {
		return fmt.Errorf("create: %w", err)
	}
	defer func() {
		background := metav1.DeletePropagationBackground
		binary.Delete().NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Body(&metav1.DeleteOptions{PropagationPolicy: &background}).Do(s)
		patch := []byte(`{"metadata":{"finalizers":null}}`)
		binary.Patch(types.MergePatchType).NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Body(patch).Do(s)
	}()

	// The same manifest as JSON: but for its identity it has to become the same object.
	if err := sameAsFromJSON(s, text, created, object, resource, namespaced); err != nil {
		return err
	}

	read := empty()
	if err := binary.Get().NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Do(s).Into(read); err != nil {
		return fmt.Errorf("get: %w", err)
	}
	plain := empty()
	if err := text.Get().NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Do(s).Into(plain); err != nil {
		return fmt.Errorf("get as JSON: %w", err)
	}
	if err := same("read", plain, read); err != nil {
		return err
	}

	selector := "metadata.name=" + name
	list, err := binary.Get().NamespaceIfScoped("default", namespaced).Resource(resource).Param("fieldSelector", selector).Do(s).Get()
	if err != nil {
		return fmt.Errorf("list: %w", err)
	}
	items, err := meta.ExtractList(list)
	if err != nil || len(items) != 1 {
		return fmt.Errorf("list has %d items: %v", len(items), err)
	}
	if err := same("listed", plain, items[0]); err != nil {
		return err
	}

	watcher, err := binary.Get().NamespaceIfScoped("default", namespaced).Resource(resource).Param("fieldSelector", selector).Param("watch", "true").Watch(s)
	if err != nil {
		return fmt.Errorf("watch: %w", err)
	}
	defer watcher.Stop()
	if event := <-watcher.ResultChan(); event.Type != watch.Added {
		return fmt.Errorf("watch began with %v", event)
	} else if err := same("watched", plain, event.Object); err != nil {
		return err
	}

	must(meta.Accessor(read)).SetLabels(map[string]string{"updated": ""})
	updated := empty()
	if err := binary.Put().NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Body(read).Do(s).Into(updated); err != nil {
		return fmt.Errorf("update: %w", err)
	}
	if must(meta.Accessor(updated)).GetGeneration() != must(meta.Accessor(created)).GetGeneration() {
		return errors.New("an update of labels alone was taken for one of the spec")
	}
	if event := <-watcher.ResultChan(); event.Type != watch.Modified {
		return fmt.Errorf("watch went on with %v", event)
	} else if err := same("seen to change", updated, event.Object); err != nil {
		return err
	}
	patched := empty()
	patch := []byte(`{"metadata":{"labels":{"updated":null,"patched":""}}}`)
	if err := binary.Patch(types.StrategicMergePatchType).NamespaceIfScoped("default", namespaced).Resource(resource).Name(name).Body(patch).Do(s).Into(patched); err != nil {
		return fmt.Errorf("patch: %w", err)
	}
	labels := must(meta.Accessor(patched)).GetLabels()
	if _, left := labels["updated"]; left || len(labels) == 0 {
		return fmt.Errorf("patched labels are %v", labels)
	}
	return nil
}

// named are the kinds whose twin is another object by more than its name: names that say something, values of its own.
var named = map[string]bool{"ipaddresses": true, "customresourcedefinitions": true, "servicecidrs": true, "services": true, "jobs": true}

func sameAsFromJSON(s *suite, text *rest.RESTClient, created, object runtime.Object, resource string, namespaced bool) error {
	if named[resource] {
		return nil
	}
	twin := object.DeepCopyObject()
	must(meta.Accessor(twin)).SetName("twin")
	made := reflect.New(reflect.TypeOf(created).Elem()).Interface().(runtime.Object)
	if err := text.Post().NamespaceIfScoped("default", namespaced).Resource(resource).Param("dryRun", "All").Body(twin).Do(s).Into(made); err != nil {
		return fmt.Errorf("create as JSON: %w", err)
	}
	left, right := made.DeepCopyObject(), created.DeepCopyObject()
	for _, object := range []runtime.Object{left, right} {
		accessor := must(meta.Accessor(object))
		accessor.SetName("")
		accessor.SetUID("")
		accessor.SetResourceVersion("")
		accessor.SetCreationTimestamp(metav1.Time{})
		accessor.SetManagedFields(nil)
		accessor.SetLabels(nil)
	}
	return same("created", left, right)
}

func same(what string, fromJSON, fromProtobuf runtime.Object) error {
	fromJSON, fromProtobuf = withoutTypes(fromJSON), withoutTypes(fromProtobuf)
	if equality.Semantic.DeepEqual(fromJSON, fromProtobuf) {
		return nil
	}
	return fmt.Errorf("%s: JSON (-) and protobuf (+) differ: %s", what, diff.Diff(fromJSON, fromProtobuf))
}

// withoutTypes is an object without what protobuf has no place for: kinds, its own and those of objects inside.
func withoutTypes(object runtime.Object) runtime.Object {
	object = object.DeepCopyObject()
	object.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	if set, ok := object.(*appsv1.StatefulSet); ok {
		for i := range set.Spec.VolumeClaimTemplates {
			set.Spec.VolumeClaimTemplates[i].TypeMeta = metav1.TypeMeta{}
		}
	}
	return object
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// certificateRequest is a fresh PEM request, in base64 as YAML wants bytes.
func certificateRequest() string {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	der := must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: "a"}}, key))
	var text bytes.Buffer
	if err := pem.Encode(&text, &pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}); err != nil {
		panic(err)
	}
	return base64.StdEncoding.EncodeToString(text.Bytes())
}
