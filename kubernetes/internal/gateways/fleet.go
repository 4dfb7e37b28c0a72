package gateways

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/xds/redirect"
)

// ControllerLabel names the controller on the objects that it creates for a gateway. They are not part of the mesh.
const ControllerLabel = "supercluster.io/gateway-controller"

const (
	// fleetLabel selects the pods of a gateway.
	fleetLabel = "supercluster.io/gateway"
	// drainSeconds is how long a pod keeps serving after it has left the Service. Open requests then have another 25 s.
	drainSeconds = 20
	proxyUser    = 65532
	// ingressReplicas is the size of a new Deployment for an IngressClass without the parameter `replicas`.
	ingressReplicas = 2

	programDir    = "/supercluster/bin"
	credentialDir = "/supercluster/credentials"
	runDir        = "/run/supercluster"
)

var (
	accountKind    = corev1.SchemeGroupVersion.WithKind("ServiceAccount")
	serviceKind    = corev1.SchemeGroupVersion.WithKind("Service")
	deploymentKind = appsv1.SchemeGroupVersion.WithKind("Deployment")
	// fleetKinds are the kinds of a fleet's objects, in the order of their creation.
	fleetKinds = []schema.GroupVersionKind{accountKind, serviceKind, deploymentKind, policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget")}
)

// fleet describes the Kubernetes objects that run the proxies of a gateway.
type fleet struct {
	// Gateway has no documents.
	gatewayapi.Gateway
	owner metav1.OwnerReference
	// unconfigured is set while no listener is valid. New proxies would never become ready.
	unconfigured bool
}

func fleetOf(g *gatewayapi.Gateway, owner *entry) fleet {
	f := fleet{Gateway: *g, owner: metav1.OwnerReference{
		APIVersion: owner.GetAPIVersion(), Kind: owner.GetKind(), Name: owner.GetName(), UID: owner.GetUID(), Controller: new(true),
	}}
	f.Documents, f.unconfigured = nil, len(g.Documents) == 0
	f.Frozen = f.Frozen || owner.GetDeletionTimestamp() != nil // the garbage collector is removing the objects
	return f
}

// fleetName returns the name of the objects for a Gateway or an IngressClass.
func fleetName(from ref) string {
	name := from.Name + "-supercluster"
	if from.Kind == "IngressClass" {
		name = from.Name + "-ingress"
	}
	if name[0] <= '9' { // the name of a Service starts with a letter
		name = "gateway." + name
	}
	return catalog.Label(name)
}

func (c *Controller) labelValue() string { return labelValue(c.Release + "." + c.Namespace) }

func labelValue(name string) string {
	if len(name) > validation.LabelValueMaxLength {
		return catalog.Label(name)
	}
	return name
}

func (f *fleet) ref(kind schema.GroupVersionKind) ref {
	return ref{Group: kind.Group, Kind: kind.Kind, Namespace: f.Namespace, Name: fleetName(f.From)}
}

func (f *fleet) owns(object metav1.Object) bool {
	owner := metav1.GetControllerOfNoCopy(object)
	return owner != nil && owner.UID == f.owner.UID
}

// part returns an object of a fleet, or nil if the controller has not created it.
func (c *Controller) part(f *fleet, kind schema.GroupVersionKind) *entry {
	if e := c.mirror.get(f.ref(kind)); e != nil && f.owns(e) {
		return e
	}
	return nil
}

func merged(theirs, ours map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, theirs)
	maps.Copy(all, ours)
	return all
}

// objectsOf returns an object for each of fleetKinds.
func (c *Controller) objectsOf(f *fleet) []kube.Object {
	name := fleetName(f.From)
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{fleetLabel: name}}
	labels := merged(f.Labels, map[string]string{fleetLabel: name, ControllerLabel: c.labelValue()})
	if f.From.Kind == "Gateway" {
		labels[group+"/gateway-name"], labels[group+"/gateway-class-name"] = labelValue(f.From.Name), labelValue(f.Class)
	}
	meta := metav1.ObjectMeta{Namespace: f.Namespace, Name: name, Labels: labels, Annotations: f.Annotations, OwnerReferences: []metav1.OwnerReference{f.owner}}
	service := meta
	if len(f.ServiceAnnotations) > 0 {
		service.Annotations = merged(f.Annotations, f.ServiceAnnotations)
	}
	return []kube.Object{
		&corev1.ServiceAccount{ObjectMeta: meta, AutomountServiceAccountToken: new(false)},
		&corev1.Service{ObjectMeta: service, Spec: f.serviceSpec(selector.MatchLabels)},
		&appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
			Replicas: f.Parameters.Replicas, // without it, Kubernetes starts one pod and an autoscaler can add more
			Selector: selector,
			Strategy: appsv1.DeploymentStrategy{
				Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(0))},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: merged(f.Annotations, map[string]string{inject.Key: "false"})},
				Spec:       c.podSpec(f, selector),
			},
		}},
		&policyv1.PodDisruptionBudget{ObjectMeta: meta, Spec: policyv1.PodDisruptionBudgetSpec{
			Selector: selector, MaxUnavailable: new(intstr.FromInt32(1)), UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
		}},
	}
}

func portName(p gatewayapi.Port) string {
	if p.UDP {
		return fmt.Sprint("udp-", p.Number)
	}
	return fmt.Sprint("tcp-", p.Number)
}

func (f *fleet) serviceSpec(selector map[string]string) corev1.ServiceSpec {
	spec := corev1.ServiceSpec{Type: cmp.Or(corev1.ServiceType(f.Parameters.ServiceType), corev1.ServiceTypeLoadBalancer), Selector: selector}
	if spec.Type == corev1.ServiceTypeLoadBalancer {
		// Local preserves the addresses of clients. The load balancer avoids the nodes without a pod.
		spec.LoadBalancerIP, spec.ExternalTrafficPolicy = f.Address, corev1.ServiceExternalTrafficPolicyLocal
	}
	for _, p := range f.Ports {
		port := corev1.ServicePort{Name: portName(p), Protocol: corev1.ProtocolTCP, Port: int32(p.Number), TargetPort: intstr.FromInt32(int32(p.Number))}
		if p.UDP {
			port.Protocol = corev1.ProtocolUDP
		}
		spec.Ports = append(spec.Ports, port)
	}
	return spec
}

// podSpec declares no ports, so that a change of listeners replaces no pod.
func (c *Controller) podSpec(f *fleet, selector *metav1.LabelSelector) corev1.PodSpec {
	spec := corev1.PodSpec{
		ServiceAccountName: fleetName(f.From), AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		TerminationGracePeriodSeconds: new(int64(drainSeconds + 30)),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: new(int64(proxyUser)), RunAsGroup: new(int64(proxyUser)), FSGroup: new(int64(proxyUser)),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			Sysctls:        []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}}, // instead of a capability
		},
		Containers: []corev1.Container{c.proxyContainer(f)},
		Volumes: []corev1.Volume{
			{Name: "credentials", VolumeSource: corev1.VolumeSource{Projected: c.Proxy.Credentials()}},
			// In memory, because it holds the token and private keys.
			{Name: "run", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}}},
		},
	}
	for _, key := range []string{corev1.LabelTopologyZone, corev1.LabelHostname} {
		spec.TopologySpreadConstraints = append(spec.TopologySpreadConstraints,
			corev1.TopologySpreadConstraint{TopologyKey: key, MaxSkew: 1, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: selector})
	}
	for _, name := range c.PullSecrets {
		spec.ImagePullSecrets = append(spec.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}
	if f.envoy() {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "bin", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
		spec.InitContainers = []corev1.Container{{
			Name: "install", Image: c.Proxy.Image, Args: []string{"proxy", "install", programDir}, SecurityContext: confined(), Resources: c.Proxy.Resources,
			VolumeMounts: []corev1.VolumeMount{{Name: "bin", MountPath: programDir}},
		}}
	}
	return spec
}

func (f *fleet) envoy() bool { return f.Parameters.Engine == "envoy" }

func confined() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}

func (c *Controller) proxyContainer(f *fleet) corev1.Container {
	status := uint32(redirect.StatusPort)
	for slices.Contains(f.Ports, gatewayapi.Port{Number: status}) {
		status++
	}
	get := func(path string) corev1.ProbeHandler {
		return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(int32(status))}}
	}
	program, image, engine := "supercluster", c.Proxy.Image, []string{"--engine=builtin", "--data-dir=" + runDir + "/data"}
	// The translator cannot enforce this alone, because the proxies also apply the policies of their backends.
	engine = append(engine, "--foreign-issuers="+cmp.Or(strings.Join(f.Parameters.ForeignIssuers, ","), "none"))
	mounts := []corev1.VolumeMount{{Name: "credentials", MountPath: credentialDir, ReadOnly: true}, {Name: "run", MountPath: runDir}}
	if f.envoy() {
		program, image, engine = programDir+"/supercluster", c.Proxy.ProxyImage, []string{"--", "--concurrency", "2"}
		mounts = append(mounts, corev1.VolumeMount{Name: "bin", MountPath: programDir, ReadOnly: true})
	}
	return corev1.Container{
		Name: "proxy", Image: image, Command: []string{program}, SecurityContext: confined(), Resources: c.Proxy.Resources, VolumeMounts: mounts,
		Args: append([]string{
			"proxy", "run", "$(POD_NAME)", "--gateway=" + f.Name, "--tenant=" + c.Proxy.Tenant, "--namespace=" + f.Namespace,
			"--server=" + strings.Join(c.Proxy.Servers, ","), "--ca=" + credentialDir + "/" + inject.CAKey, "--token-file=" + credentialDir + "/token",
			fmt.Sprint("--status-listen=:", status),
		}, engine...),
		Env: []corev1.EnvVar{
			{Name: "POD_NAME", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.name"}}},
			{Name: "TMPDIR", Value: runDir},
		},
		// A restart does not help a proxy that waits for the servers.
		StartupProbe:   &corev1.Probe{ProbeHandler: get("/ready"), PeriodSeconds: 1, FailureThreshold: 86400},
		ReadinessProbe: &corev1.Probe{ProbeHandler: get("/ready"), PeriodSeconds: 5, TimeoutSeconds: 3},
		LivenessProbe:  &corev1.Probe{ProbeHandler: get("/live"), TimeoutSeconds: 5, FailureThreshold: 6},
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{
			Command: []string{program, "proxy", "drain", fmt.Sprint("--status=127.0.0.1:", status), fmt.Sprintf("--wait=%ds", drainSeconds)},
		}}},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}
