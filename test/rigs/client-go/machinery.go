package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/scheme"
	coreevents "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/tools/record"
	watchtools "k8s.io/client-go/tools/watch"
	"k8s.io/client-go/util/workqueue"
)

var machineryChecks = []check{
	{"informers of every group fill and follow", informersFollow},
	{"a controller with informer and work queue", controller},
	{"a streamed list ends with its bookmark", streamedList},
	{"a watch resumes where it ended", resume},
	{"one leader at a time", leaders},
	{"events are recorded and counted", recorders},
}

func eventually(s *suite, what string, done func() (bool, error)) error {
	err := wait.PollUntilContextCancel(s, 20*time.Millisecond, true, func(context.Context) (bool, error) { return done() })
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func informersFollow(s *suite) error {
	factory := informers.NewSharedInformerFactory(s, 0)
	all := []cache.SharedIndexInformer{
		factory.Admissionregistration().V1().ValidatingWebhookConfigurations().Informer(),
		factory.Apps().V1().Deployments().Informer(),
		factory.Autoscaling().V2().HorizontalPodAutoscalers().Informer(),
		factory.Batch().V1().Jobs().Informer(),
		factory.Certificates().V1().CertificateSigningRequests().Informer(),
		factory.Coordination().V1().Leases().Informer(),
		factory.Core().V1().ConfigMaps().Informer(),
		factory.Core().V1().Namespaces().Informer(),
		factory.Core().V1().Pods().Informer(),
		factory.Discovery().V1().EndpointSlices().Informer(),
		factory.Events().V1().Events().Informer(),
		factory.Flowcontrol().V1().FlowSchemas().Informer(),
		factory.Networking().V1().Ingresses().Informer(),
		factory.Node().V1().RuntimeClasses().Informer(),
		factory.Policy().V1().PodDisruptionBudgets().Informer(),
		factory.Rbac().V1().ClusterRoles().Informer(),
		factory.Resource().V1().ResourceClaims().Informer(),
		factory.Scheduling().V1().PriorityClasses().Informer(),
		factory.Storage().V1().StorageClasses().Informer(),
	}
	resource := corev1.SchemeGroupVersion.WithResource("configmaps")
	untyped := dynamicinformer.NewDynamicSharedInformerFactory(dynamic.NewForConfigOrDie(s.protobuf), 0)
	partial := metadatainformer.NewSharedInformerFactory(metadata.NewForConfigOrDie(s.protobuf), 0)
	maps := []cache.SharedIndexInformer{factory.Core().V1().ConfigMaps().Informer(), untyped.ForResource(resource).Informer(), partial.ForResource(resource).Informer()}
	ctx, stop := context.WithCancel(s)
	defer stop()
	factory.Start(ctx.Done())
	untyped.Start(ctx.Done())
	partial.Start(ctx.Done())
	for _, informer := range append(all, maps...) {
		if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
			return fmt.Errorf("%T does not fill", informer)
		}
	}
	if len(factory.Rbac().V1().ClusterRoles().Informer().GetStore().List()) < 50 {
		return errors.New("cluster roles are missing")
	}
	if _, err := s.CoreV1().ConfigMaps("default").Create(s, configMap("informed"), metav1.CreateOptions{}); err != nil {
		return err
	}
	has := func(wanted bool) func() (bool, error) {
		return func() (bool, error) {
			for _, informer := range maps {
				if _, found, err := informer.GetStore().GetByKey("default/informed"); err != nil || found != wanted {
					return false, err
				}
			}
			return true, nil
		}
	}
	if err := eventually(s, "a new object", has(true)); err != nil {
		return err
	}
	if err := s.CoreV1().ConfigMaps("default").Delete(s, "informed", metav1.DeleteOptions{}); err != nil {
		return err
	}
	return eventually(s, "a deleted object", has(false))
}

// controller copies a label into the data of each config map that has it.
func controller(s *suite) error {
	factory := informers.NewSharedInformerFactoryWithOptions(s, 0, informers.WithTweakListOptions(func(options *metav1.ListOptions) { options.LabelSelector = "copy" }))
	maps := factory.Core().V1().ConfigMaps()
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	defer queue.ShutDown()
	enqueue := func(object any) {
		if name, err := cache.DeletionHandlingObjectToName(object); err == nil {
			queue.Add(name)
		}
	}
	if _, err := maps.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: enqueue, UpdateFunc: func(_, object any) { enqueue(object) }, DeleteFunc: enqueue}); err != nil {
		return err
	}
	factory.Start(s.Done())
	factory.WaitForCacheSync(s.Done())
	go func() {
		for {
			name, quit := queue.Get()
			if quit {
				return
			}
			current, err := maps.Lister().ConfigMaps(name.Namespace).Get(name.Name)
			if err == nil && current.Data["copied"] != current.Labels["copy"] {
				current = current.DeepCopy()
				current.Data["copied"] = current.Labels["copy"]
				_, err = s.CoreV1().ConfigMaps(name.Namespace).Update(s, current, metav1.UpdateOptions{})
			}
			if err != nil {
				queue.AddRateLimited(name)
			} else {
				queue.Forget(name)
			}
			queue.Done(name)
		}
	}()
	const count = 20
	for i := range count {
		object := configMap(fmt.Sprint("copied-", i))
		object.Labels = map[string]string{"copy": fmt.Sprint(i)}
		if _, err := s.CoreV1().ConfigMaps("default").Create(s, object, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	err := eventually(s, "copies", func() (bool, error) {
		list, err := s.CoreV1().ConfigMaps("default").List(s, metav1.ListOptions{LabelSelector: "copy"})
		copied := 0
		for _, object := range list.Items {
			if object.Data["copied"] == object.Labels["copy"] {
				copied++
			}
		}
		return copied == count, err
	})
	return errors.Join(err, s.CoreV1().ConfigMaps("default").DeleteCollection(s, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "copy"}))
}

func streamedList(s *suite) error {
	yes := true
	watcher, err := s.CoreV1().Namespaces().Watch(s, metav1.ListOptions{SendInitialEvents: &yes, AllowWatchBookmarks: true, ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan})
	if err != nil {
		return err
	}
	defer watcher.Stop()
	seen := 0
	for event := range watcher.ResultChan() {
		switch event.Type {
		case watch.Added:
			seen++
		case watch.Bookmark:
			mark, ok := event.Object.(*corev1.Namespace)
			if !ok || mark.Annotations[metav1.InitialEventsAnnotationKey] != "true" || mark.ResourceVersion == "" || seen < 4 {
				return fmt.Errorf("%d objects, then %v", seen, event.Object)
			}
			return nil
		default:
			return fmt.Errorf("%v", event)
		}
	}
	return errors.New("the watch ended")
}

func resume(s *suite) error {
	maps := s.CoreV1().ConfigMaps("default")
	list, err := maps.List(s, metav1.ListOptions{})
	if err != nil {
		return err
	}
	second := int64(1)
	watcher, err := watchtools.NewRetryWatcherWithContext(s, list.ResourceVersion, &cache.ListWatch{WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
		options.TimeoutSeconds = &second
		return maps.Watch(ctx, options)
	}})
	if err != nil {
		return err
	}
	defer watcher.Stop()
	for i := range 8 {
		name := fmt.Sprint("resumed-", i)
		if _, err := maps.Create(s, configMap(name), metav1.CreateOptions{}); err != nil {
			return err
		}
		if err := maps.Delete(s, name, metav1.DeleteOptions{}); err != nil {
			return err
		}
		for _, wanted := range []watch.EventType{watch.Added, watch.Deleted} {
			event := <-watcher.ResultChan()
			if object, ok := event.Object.(*corev1.ConfigMap); !ok || event.Type != wanted || object.Name != name {
				return fmt.Errorf("%s of %s: %v", wanted, name, event)
			}
		}
		time.Sleep(300 * time.Millisecond)
	}
	old, err := maps.Watch(s, metav1.ListOptions{ResourceVersion: "1"})
	if err != nil {
		return err
	}
	defer old.Stop()
	<-old.ResultChan()
	return nil
}

func leaders(s *suite) error {
	var leading, led atomic.Int32
	var together atomic.Bool
	ctx, stop := context.WithCancel(s)
	defer stop()
	done := make(chan struct{})
	const candidates = 3
	for i := range candidates {
		lock, err := resourcelock.New(resourcelock.LeasesResourceLock, "default", "leader", s.CoreV1(), s.CoordinationV1(), resourcelock.ResourceLockConfig{Identity: fmt.Sprint("candidate-", i)})
		if err != nil {
			return err
		}
		go func() {
			defer func() { done <- struct{}{} }()
			turn, resign := context.WithCancel(ctx)
			defer resign()
			leaderelection.RunOrDie(turn, leaderelection.LeaderElectionConfig{
				Lock: lock, ReleaseOnCancel: true, LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 100 * time.Millisecond,
				Callbacks: leaderelection.LeaderCallbacks{
					OnStartedLeading: func(context.Context) {
						if leading.Add(1) > 1 {
							together.Store(true)
						}
						led.Add(1)
						leading.Add(-1)
						resign()
					},
					OnStoppedLeading: func() {},
				},
			})
		}()
	}
	for range candidates {
		<-done
	}
	lease, err := s.CoordinationV1().Leases("default").Get(s, "leader", metav1.GetOptions{})
	if err != nil || led.Load() != candidates || together.Load() || *lease.Spec.HolderIdentity != "" {
		return fmt.Errorf("%d have led, lease %v: %v", led.Load(), lease, err)
	}
	return s.CoordinationV1().Leases("default").Delete(s, "leader", metav1.DeleteOptions{})
}

func recorders(s *suite) error {
	about := &corev1.ObjectReference{APIVersion: "v1", Kind: "ConfigMap", Namespace: "default", Name: "recorded"}
	older := record.NewBroadcaster(record.WithContext(s))
	defer older.Shutdown()
	older.StartRecordingToSink(&coreevents.EventSinkImpl{Interface: s.CoreV1().Events("")})
	newer := events.NewBroadcaster(&events.EventSinkImpl{Interface: s.EventsV1()})
	defer newer.Shutdown()
	if err := newer.StartRecordingToSinkWithContext(s); err != nil {
		return err
	}
	for range 3 {
		older.NewRecorder(scheme.Scheme, corev1.EventSource{Component: "older"}).Event(about, corev1.EventTypeNormal, "Older", "a")
		newer.NewRecorder(scheme.Scheme, "example.com/newer").Eventf(about, nil, corev1.EventTypeNormal, "Newer", "Doing", "a")
	}
	err := eventually(s, "events", func() (bool, error) {
		list, err := s.CoreV1().Events("default").List(s, metav1.ListOptions{FieldSelector: "involvedObject.name=recorded"})
		found := map[string]bool{}
		for _, event := range list.Items {
			found[event.Reason] = event.Reason == "Newer" || event.Count == 3
		}
		return found["Older"] && found["Newer"], err
	})
	return errors.Join(err, s.CoreV1().Events("default").DeleteCollection(s, metav1.DeleteOptions{}, metav1.ListOptions{FieldSelector: "involvedObject.name=recorded"}))
}
