// Package admit serves the admission webhooks for pods and Services, and maintains their serving certificate.
// It does not depend on the region, so pods are admitted while the servers are down. Every replica of the
// controller runs it. The handlers are safe for concurrent use.
package admit

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/kubernetes/internal/inject"
)

// Injector is the mutating webhook.
type Injector struct {
	Config inject.Config
	// Cache and Live read from the informers and from the API server.
	Cache, Live kube.Reader
	// ServiceWait is how long a long-running pod waits for a Service that may be next in the same apply.
	ServiceWait time.Duration
	// Granted reports whether a binding may let the ServiceAccount of a pod run as a service.
	Granted func(ctx context.Context, pod *corev1.Pod, service string) bool
	// Taken reports whether a pod is known not to get the identity of a Service that selects it.
	Taken func(ctx context.Context, pod *corev1.Pod, service string) bool
}

// Handle adds the sidecar to a new pod.
func (in *Injector) Handle(ctx context.Context, request admission.Request) admission.Response {
	pod, err := decode(request)
	if err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	if inject.OptedOut(pod) {
		return admission.Allowed("")
	}
	selecting, err := in.selecting(ctx, pod)
	if err == nil && inject.MayExpectService(pod, selecting) && retry.Sleep(ctx, in.ServiceWait) {
		selecting, err = in.selecting(ctx, pod)
	}
	if err != nil {
		return admission.Errored(http.StatusServiceUnavailable, err)
	}
	service, err := inject.ChooseService(pod, selecting)
	if err != nil {
		return verdict(err)
	}
	var warnings []string
	if pod.Annotations[inject.ServiceAnnotation] == "" {
		service, warnings = in.identity(ctx, pod, selecting, service)
	}
	config, err := in.configFor(ctx, pod.Namespace)
	if err != nil {
		return admission.Errored(http.StatusServiceUnavailable, err)
	}
	injected, err := config.Inject(pod, service, rand.Text())
	if err != nil {
		return verdict(err)
	}
	inject.NoteSelecting(injected, selecting)
	result, err := applyChanges(request.Object.Raw, pod, injected)
	if err != nil {
		return admission.Errored(http.StatusInternalServerError, err)
	}
	return admission.PatchResponseFromRaw(request.Object.Raw, result).WithWarnings(warnings...)
}

// adviceTimeout is how long the injector waits for the region before it admits a pod without its advice.
const adviceTimeout = 2 * time.Second

// identity returns the service of a pod without the annotation, and warnings. Unless a binding says otherwise, a pod with its own
// ServiceAccount runs as that, so that no change to the Services takes it out of the intentions that name it.
func (in *Injector) identity(ctx context.Context, pod *corev1.Pod, selecting []*corev1.Service, chosen string) (string, []string) {
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	own := inject.OwnIdentity(inject.Account(pod))
	if inject.Named(selecting, own) != nil {
		return own, nil
	}
	if chosen != own && in.Granted(ctx, pod, chosen) {
		return chosen, nil
	}
	for _, s := range selecting {
		if s.Name != chosen && inject.CheckServiceName(s.Name) == nil && in.Granted(ctx, pod, s.Name) {
			return s.Name, nil
		}
	}
	widest := inject.WidestService(selecting)
	switch {
	case own != "default" || widest == "":
		return own, nil
	case in.Taken(ctx, pod, widest):
		return own, []string{"the pod runs as default, because another ServiceAccount, a binding or an outside instance has the name " + widest}
	}
	return widest, nil
}

// selecting asks the API server unless the cache settles the pod's service. The choice is permanent,
// and the cache may lack a Service that was created together with the pod.
func (in *Injector) selecting(ctx context.Context, pod *corev1.Pod) (found []*corev1.Service, _ error) {
	for _, reader := range []kube.Reader{in.Cache, in.Live} {
		var list corev1.ServiceList
		if err := reader.List(ctx, &list, kube.InNamespace(pod.Namespace)); err != nil {
			return nil, fault.Wrap(fault.Unavailable, err, "cannot list the Services of the namespace")
		}
		found = inject.Selecting(pod, list.Items)
		if pod.Annotations[inject.ServiceAnnotation] != "" || inject.Named(found, inject.Account(pod)) != nil {
			break
		}
	}
	return found, nil
}

// Verify is the validating webhook, for new pods and for ephemeral containers.
func Verify(_ context.Context, request admission.Request) admission.Response {
	pod, err := decode(request)
	switch {
	case err != nil:
		return admission.Errored(http.StatusBadRequest, err)
	case request.SubResource == "ephemeralcontainers":
		return verdict(inject.VerifyEphemeral(pod))
	case inject.OptedOut(pod):
		return admission.Allowed("")
	default:
		return verdict(inject.Verify(pod)).WithWarnings(inject.Warnings(pod)...)
	}
}

func decode(request admission.Request) (*corev1.Pod, error) {
	var pod corev1.Pod
	if err := json.Unmarshal(request.Object.Raw, &pod); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the pod")
	}
	pod.Namespace = request.Namespace
	return &pod, nil
}

func verdict(err error) admission.Response {
	if err == nil {
		return admission.Allowed("")
	}
	return admission.Denied(err.Error())
}
