package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	appsapply "k8s.io/client-go/applyconfigurations/apps/v1"
	coreapply "k8s.io/client-go/applyconfigurations/core/v1"
	metaapply "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/scale"
	"k8s.io/client-go/tools/pager"
	"k8s.io/client-go/util/retry"
)

var requestChecks = []check{
	{"failures are what the predicates ask for", failures},
	{"conflicts are retried", conflicts},
	{"apply, its managers and their conflicts", apply},
	{"subresources", subresources},
	{"discovery, the REST mapper and scale", discoveries},
	{"dynamic and metadata clients", untyped},
	{"lists in pages", pages},
	{"reviews", reviews},
}

func metaSelector(labels map[string]string) *metaapply.LabelSelectorApplyConfiguration {
	return metaapply.LabelSelector().WithMatchLabels(labels)
}

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{"a": "b"}}
}

func pod(name string, labels map[string]string) *corev1.Pod {
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "a", Image: "a"}}}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Spec: spec}
}

func deployment(name string) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod("", nil).Spec},
	}}
}

func failures(s *suite) error {
	maps := s.CoreV1().ConfigMaps("default")
	made, err := maps.Create(s, configMap("failures"), metav1.CreateOptions{})
	if err != nil {
		return err
	}
	defer maps.Delete(s, "failures", metav1.DeleteOptions{})
	_, twice := maps.Create(s, configMap("failures"), metav1.CreateOptions{})
	_, missing := maps.Get(s, "none", metav1.GetOptions{})
	_, nowhere := s.CoreV1().ConfigMaps("none").Create(s, configMap("a"), metav1.CreateOptions{})
	_, invalid := maps.Create(s, configMap("Not A Name"), metav1.CreateOptions{})
	stale := made.DeepCopy()
	stale.ResourceVersion = "1"
	_, conflict := maps.Update(s, stale, metav1.UpdateOptions{})
	other := types.UID("other")
	precondition := maps.Delete(s, "failures", metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &other}})
	_, tooOld := maps.Watch(s, metav1.ListOptions{ResourceVersion: "x"})
	_, selector := maps.List(s, metav1.ListOptions{FieldSelector: "data.a=b"})
	_, token := maps.List(s, metav1.ListOptions{Continue: "none"})
	_, tooNew := maps.List(s, metav1.ListOptions{ResourceVersion: "99999999999", ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan, TimeoutSeconds: new(int64)})
	unknown := s.CoreV1().RESTClient().Get().AbsPath("/apis/none.example.com/v1/things").Do(s).Error()
	method := s.CoreV1().RESTClient().Post().AbsPath("/api/v1/namespaces/default/configmaps/a").Body(configMap("a")).Do(s).Error()
	patch := func(kind types.PatchType, text string) error {
		_, err := maps.Patch(s, "failures", kind, []byte(text), metav1.PatchOptions{})
		return err
	}
	nobody := rest.AnonymousClientConfig(s.protobuf)
	_, anonymous := kubernetes.NewForConfigOrDie(nobody).CoreV1().Secrets("default").List(s, metav1.ListOptions{})
	nobody.BearerToken = "none"
	_, stranger := kubernetes.NewForConfigOrDie(nobody).CoreV1().Secrets("default").List(s, metav1.ListOptions{})
	var found []error
	for _, failure := range []struct {
		name string
		err  error
		is   func(error) bool
	}{
		{"AlreadyExists", twice, apierrors.IsAlreadyExists},
		{"NotFound", missing, apierrors.IsNotFound},
		{"NotFound of a namespace", nowhere, apierrors.IsNotFound},
		{"Invalid", invalid, apierrors.IsInvalid},
		{"Conflict", conflict, apierrors.IsConflict},
		{"Conflict of a precondition", precondition, apierrors.IsConflict},
		{"Invalid resource version", tooOld, apierrors.IsBadRequest},
		{"BadRequest of a selector", selector, apierrors.IsBadRequest},
		{"BadRequest of a token", token, apierrors.IsBadRequest},
		{"Timeout of a version to come", tooNew, func(err error) bool {
			return apierrors.IsTimeout(err) && apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge)
		}},
		{"NotFound of a group", unknown, apierrors.IsNotFound},
		{"MethodNotSupported", method, apierrors.IsMethodNotSupported},
		{"BadRequest of a patch", patch(types.MergePatchType, "{"), apierrors.IsBadRequest},
		{"Invalid patch", patch(types.JSONPatchType, `[{"op":"test","path":"/data/a","value":"x"}]`), apierrors.IsInvalid},
		{"Forbidden", anonymous, apierrors.IsForbidden},
		{"Unauthorized", stranger, apierrors.IsUnauthorized},
	} {
		if !failure.is(failure.err) {
			found = append(found, fmt.Errorf("%s: %#v", failure.name, failure.err))
		}
	}
	return errors.Join(found...)
}

func conflicts(s *suite) error {
	maps := s.CoreV1().ConfigMaps("default")
	if _, err := maps.Create(s, configMap("conflicts"), metav1.CreateOptions{}); err != nil {
		return err
	}
	defer maps.Delete(s, "conflicts", metav1.DeleteOptions{})
	done := make(chan error)
	for worker := range 4 {
		go func() {
			done <- retry.OnError(retry.DefaultRetry, apierrors.IsConflict, func() error {
				for {
					current, err := maps.Get(s, "conflicts", metav1.GetOptions{})
					if err != nil {
						return err
					}
					current.Data[fmt.Sprint(worker)] = ""
					if _, err = maps.Update(s, current, metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
						return err
					}
				}
			})
		}()
	}
	for range 4 {
		if err := <-done; err != nil {
			return err
		}
	}
	final, err := maps.Get(s, "conflicts", metav1.GetOptions{})
	if err == nil && len(final.Data) != 5 {
		return fmt.Errorf("an update is lost: %v", final.Data)
	}
	return err
}

func apply(s *suite) error {
	deployments := s.AppsV1().Deployments("default")
	labels := map[string]string{"a": "b"}
	wanted := func(replicas int32) *appsapply.DeploymentApplyConfiguration {
		container := coreapply.Container().WithName("a").WithImage("a")
		template := coreapply.PodTemplateSpec().WithLabels(labels).WithSpec(coreapply.PodSpec().WithContainers(container))
		spec := appsapply.DeploymentSpec().WithReplicas(replicas).WithSelector(metaSelector(labels)).WithTemplate(template)
		return appsapply.Deployment("apply", "default").WithSpec(spec)
	}
	made, err := deployments.Apply(s, wanted(0), metav1.ApplyOptions{FieldManager: "one"})
	if err != nil {
		return err
	}
	defer deployments.Delete(s, "apply", metav1.DeleteOptions{})
	if *made.Spec.Replicas != 0 || made.ManagedFields[0].Manager != "one" || made.ManagedFields[0].Operation != metav1.ManagedFieldsOperationApply {
		return fmt.Errorf("applied %v by %v", *made.Spec.Replicas, made.ManagedFields)
	}
	_, err = deployments.Apply(s, wanted(1), metav1.ApplyOptions{FieldManager: "two"})
	if !apierrors.IsConflict(err) || !apierrors.HasStatusCause(err, metav1.CauseTypeFieldManagerConflict) {
		return fmt.Errorf("another manager met %v", err)
	}
	if made, err = deployments.Apply(s, wanted(1), metav1.ApplyOptions{FieldManager: "two", Force: true}); err != nil || *made.Spec.Replicas != 1 {
		return fmt.Errorf("forced: %v", err)
	}
	extracted, err := appsapply.ExtractDeployment(made, "two")
	if err != nil || extracted.Spec == nil || extracted.Spec.Replicas == nil || *extracted.Spec.Replicas != 1 {
		return fmt.Errorf("extracted %v: %v", extracted, err)
	}
	extracted, err = appsapply.ExtractDeployment(made, "one")
	if err != nil || extracted.Spec == nil || extracted.Spec.Replicas != nil {
		return fmt.Errorf("the first manager still has %v: %v", extracted, err)
	}
	again, err := deployments.Apply(s, wanted(1), metav1.ApplyOptions{FieldManager: "two"})
	if err == nil && again.ResourceVersion != made.ResourceVersion {
		return errors.New("the same again made a new version")
	}
	return err
}

func subresources(s *suite) error {
	pods := s.CoreV1().Pods("default")
	for _, name := range []string{"guarded", "free"} {
		if _, err := pods.Create(s, pod(name, map[string]string{"pod": name}), metav1.CreateOptions{}); err != nil {
			return err
		}
		defer pods.Delete(s, name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)})
		running := corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
		current, err := pods.Get(s, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		current.Status = running
		if _, err := pods.UpdateStatus(s, current, metav1.UpdateOptions{}); err != nil {
			return fmt.Errorf("status: %v", err)
		}
	}
	none := intstr.FromInt32(0)
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "guard"}, Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable: &none, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"pod": "guarded"}}}}
	if _, err := s.PolicyV1().PodDisruptionBudgets("default").Create(s, budget, metav1.CreateOptions{}); err != nil {
		return err
	}
	defer s.PolicyV1().PodDisruptionBudgets("default").Delete(s, "guard", metav1.DeleteOptions{})
	evict := func(name string) error {
		return s.PolicyV1().Evictions("default").Evict(s, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "default"}})
	}
	if err := evict("guarded"); !apierrors.IsTooManyRequests(err) {
		return fmt.Errorf("eviction of a guarded pod: %v", err)
	}
	if err := evict("free"); err != nil {
		return fmt.Errorf("eviction: %v", err)
	}

	if err := pods.Bind(s, &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: "guarded"}, Target: corev1.ObjectReference{Kind: "Node", Name: "none"}}, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("binding: %v", err)
	}
	stream, err := pods.GetLogs("guarded", &corev1.PodLogOptions{Container: "none", Follow: true, TailLines: new(int64)}).Stream(s)
	if !apierrors.IsBadRequest(err) {
		if err == nil {
			text, _ := io.ReadAll(stream)
			err = errors.New(string(text))
		}
		return fmt.Errorf("logs of no container: %v", err)
	}

	if _, err := s.CoreV1().ServiceAccounts("default").Create(s, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "tokens"}}, metav1.CreateOptions{}); err != nil {
		return err
	}
	defer s.CoreV1().ServiceAccounts("default").Delete(s, "tokens", metav1.DeleteOptions{})
	hour := int64(3600)
	token, err := s.CoreV1().ServiceAccounts("default").CreateToken(s, "tokens", &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &hour}}, metav1.CreateOptions{})
	if err != nil || token.Status.Token == "" || time.Until(token.Status.ExpirationTimestamp.Time) < 50*time.Minute {
		return fmt.Errorf("token %v: %v", token, err)
	}
	bearer := rest.AnonymousClientConfig(s.protobuf)
	bearer.BearerToken = token.Status.Token
	self, err := kubernetes.NewForConfigOrDie(bearer).AuthenticationV1().SelfSubjectReviews().Create(s, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
	if err != nil || self.Status.UserInfo.Username != "system:serviceaccount:default:tokens" {
		return fmt.Errorf("the token is for %v: %v", self, err)
	}

	deployments := s.AppsV1().Deployments("default")
	if _, err := deployments.Create(s, deployment("scaled"), metav1.CreateOptions{}); err != nil {
		return err
	}
	defer deployments.Delete(s, "scaled", metav1.DeleteOptions{})
	size, err := deployments.GetScale(s, "scaled", metav1.GetOptions{})
	if err != nil || size.Spec.Replicas != 1 || size.Status.Selector != "app=scaled" {
		return fmt.Errorf("scale %v: %v", size, err)
	}
	size.Spec.Replicas = 0
	if size, err = deployments.UpdateScale(s, "scaled", size, metav1.UpdateOptions{}); err != nil || size.Spec.Replicas != 0 {
		return fmt.Errorf("scaled to %v: %v", size, err)
	}
	return nil
}

func discoveries(s *suite) error {
	version, err := s.Discovery().ServerVersion()
	if err != nil || version.Major != "1" {
		return fmt.Errorf("version %v: %v", version, err)
	}
	groups, lists, err := s.Discovery().ServerGroupsAndResources()
	if err != nil || len(groups) < 15 || len(lists) < 15 {
		return fmt.Errorf("%d groups, %d lists: %v", len(groups), len(lists), err)
	}
	legacy := discovery.NewDiscoveryClientForConfigOrDie(s.protobuf)
	legacy.UseLegacyDiscovery = true
	_, older, err := legacy.ServerGroupsAndResources()
	if err != nil || len(older) != len(lists) {
		return fmt.Errorf("%d lists in older discovery, %d in the newer: %v", len(older), len(lists), err)
	}
	if _, err := s.Discovery().OpenAPISchema(); err != nil {
		return fmt.Errorf("OpenAPI v2: %v", err)
	}
	paths, err := s.Discovery().OpenAPIV3().Paths()
	if err != nil || len(paths) < 15 {
		return fmt.Errorf("OpenAPI v3 has %d paths: %v", len(paths), err)
	}
	if _, err := paths["apis/apps/v1"].Schema("application/com.github.proto-openapi.spec.v3@v1.0+protobuf"); err != nil {
		return fmt.Errorf("OpenAPI v3: %v", err)
	}
	if _, err := discovery.ServerPreferredNamespacedResources(s.Discovery()); err != nil {
		return err
	}

	cache := memory.NewMemCacheClient(s.Discovery())
	mapper := restmapper.NewShortcutExpander(restmapper.NewDeferredDiscoveryRESTMapper(cache), cache, nil)
	resource, err := mapper.ResourceFor(schema.GroupVersionResource{Resource: "deploy"})
	if err != nil || resource.Resource != "deployments" {
		return fmt.Errorf("deploy is %v: %v", resource, err)
	}
	deployments := s.AppsV1().Deployments("default")
	if _, err := deployments.Create(s, deployment("mapped"), metav1.CreateOptions{}); err != nil {
		return err
	}
	defer deployments.Delete(s, "mapped", metav1.DeleteOptions{})
	scales, err := scale.NewForConfig(s.protobuf, mapper, dynamic.LegacyAPIPathResolverFunc, scale.NewDiscoveryScaleKindResolver(s.Discovery()))
	if err != nil {
		return err
	}
	size, err := scales.Scales("default").Get(s, resource.GroupResource(), "mapped", metav1.GetOptions{})
	if err != nil || size.Spec.Replicas != 1 {
		return fmt.Errorf("scale %v: %v", size, err)
	}
	size.Spec.Replicas = 3
	if size, err = scales.Scales("default").Update(s, resource.GroupResource(), size, metav1.UpdateOptions{}); err != nil || size.Spec.Replicas != 3 {
		return fmt.Errorf("scaled to %v: %v", size, err)
	}
	_, err = s.AutoscalingV1().HorizontalPodAutoscalers("default").Get(s, "none", metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return fmt.Errorf("%T: %v", &autoscalingv1.HorizontalPodAutoscaler{}, err)
	}
	return nil
}

func untyped(s *suite) error {
	resource := corev1.SchemeGroupVersion.WithResource("configmaps")
	if _, err := s.CoreV1().ConfigMaps("default").Create(s, configMap("untyped"), metav1.CreateOptions{}); err != nil {
		return err
	}
	client := dynamic.NewForConfigOrDie(s.protobuf).Resource(resource).Namespace("default")
	object, err := client.Get(s, "untyped", metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("dynamic: %v", err)
	}
	object.SetLabels(map[string]string{"untyped": ""})
	if _, err := client.Update(s, object, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("dynamic update: %v", err)
	}
	partial := metadata.NewForConfigOrDie(s.protobuf).Resource(resource).Namespace("default")
	list, err := partial.List(s, metav1.ListOptions{LabelSelector: "untyped"})
	if err != nil || len(list.Items) != 1 || list.ResourceVersion == "" || list.Items[0].Name != "untyped" {
		return fmt.Errorf("metadata %v: %v", list, err)
	}
	watcher, err := partial.Watch(s, metav1.ListOptions{LabelSelector: "untyped", ResourceVersion: list.ResourceVersion})
	if err != nil {
		return fmt.Errorf("metadata watch: %v", err)
	}
	defer watcher.Stop()
	patched, err := partial.Patch(s, "untyped", types.MergePatchType, []byte(`{"metadata":{"annotations":{"a":""}}}`), metav1.PatchOptions{})
	if err != nil {
		return fmt.Errorf("metadata patch: %v", err)
	}
	event := <-watcher.ResultChan()
	if seen, ok := event.Object.(*metav1.PartialObjectMetadata); !ok || seen.ResourceVersion != patched.ResourceVersion {
		return fmt.Errorf("metadata watch saw %v", event)
	}
	return partial.Delete(s, "untyped", metav1.DeleteOptions{})
}

func pages(s *suite) error {
	maps := s.CoreV1().ConfigMaps("default")
	const count = 25
	for i := range count {
		if _, err := maps.Create(s, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "page-", Labels: map[string]string{"page": fmt.Sprint(i % 2)}}}, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	first, err := maps.List(s, metav1.ListOptions{Limit: 10})
	if err != nil || len(first.Items) != 10 || first.Continue == "" || first.RemainingItemCount == nil || *first.RemainingItemCount < count-10 {
		return fmt.Errorf("first page: %v: %v", first.ListMeta, err)
	}
	seen := map[string]bool{}
	all := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return maps.List(ctx, options)
	})
	all.PageSize = 7
	err = all.EachListItem(s, metav1.ListOptions{LabelSelector: "page"}, func(object runtime.Object) error {
		seen[object.(*corev1.ConfigMap).Name] = true
		return nil
	})
	if err != nil || len(seen) != count {
		return fmt.Errorf("%d of %d seen: %v", len(seen), count, err)
	}
	if err := maps.DeleteCollection(s, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "page=0"}); err != nil {
		return err
	}
	left, err := maps.List(s, metav1.ListOptions{LabelSelector: "page"})
	if err == nil && len(left.Items) != count/2 {
		err = fmt.Errorf("%d are left", len(left.Items))
	}
	return errors.Join(err, maps.DeleteCollection(s, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "page"}))
}

func reviews(s *suite) error {
	attributes := &authorizationv1.ResourceAttributes{Namespace: "default", Verb: "get", Resource: "pods"}
	access, err := s.AuthorizationV1().SelfSubjectAccessReviews().Create(s, &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: attributes}}, metav1.CreateOptions{})
	if err != nil || !access.Status.Allowed {
		return fmt.Errorf("self access %v: %v", access, err)
	}
	other, err := s.AuthorizationV1().SubjectAccessReviews().Create(s, &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{User: "a", ResourceAttributes: attributes}}, metav1.CreateOptions{})
	if err != nil || other.Status.Allowed {
		return fmt.Errorf("access %v: %v", other, err)
	}
	rules, err := s.AuthorizationV1().SelfSubjectRulesReviews().Create(s, &authorizationv1.SelfSubjectRulesReview{Spec: authorizationv1.SelfSubjectRulesReviewSpec{Namespace: "default"}}, metav1.CreateOptions{})
	if err != nil || len(rules.Status.ResourceRules) == 0 {
		return fmt.Errorf("rules %v: %v", rules, err)
	}
	token, err := s.AuthenticationV1().TokenReviews().Create(s, &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: "none"}}, metav1.CreateOptions{})
	if err != nil || token.Status.Authenticated {
		return fmt.Errorf("token %v: %v", token, err)
	}
	return nil
}
