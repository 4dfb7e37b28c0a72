package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/valid"
)

// CheckID is the external check that holds the readiness of a pod.
const CheckID = "readiness"

// maxLabels and maxLabelKey keep the metadata within the limits of an instance.
const maxLabels, maxLabelKey = 60, 128

// marks are the metadata keys that change what a sidecar enforces, so a label must not set them.
var marks = []string{registry.DeselectedMetadata, registry.DefaultServiceMetadata, intention.StandInMetadata, intention.OtherPortsMetadata}

// Instance is an instance and the pod that it describes, or the Service of whose endpoints it is one.
type Instance struct {
	*pb.Instance
	From  kube.Object
	Ready bool
}

func (b *builder) addInstance(service string, m member, all ports, ready bool) {
	pod := m.pod
	if pod.Status.PodIP == "" {
		return
	}
	in := &pb.Instance{
		Tenant: b.Tenant, Namespace: b.Name, Service: service, Id: pod.Name, Address: pod.Status.PodIP, Zone: b.Zones[pod.Spec.NodeName],
		Port: all[0].on(m), Ports: map[string]uint32{}, Metadata: b.metadata(pod), Draining: pod.DeletionTimestamp != nil,
		Checks: []*pb.Check{{Id: CheckID, Type: pb.CheckType_CHECK_TYPE_EXTERNAL}},
	}
	for _, p := range all {
		if number := p.on(m); p.name != "" && number != 0 {
			in.Ports[p.name] = number
		}
	}
	if in.Port == 0 && len(in.Ports) == 0 {
		b.Plan.Warn(pod, InvalidPort, "The pod is not registered, because it has no port named %s, which is the default port of %s", &all[0].target, service)
		return
	}
	if identity := inject.RunsAs(pod); identity != "" {
		in.SidecarPort = inject.SidecarPort
		if identity != service {
			in.Identity = identity
			b.markDefault(in, pod, all[0].protocol)
		}
		switch {
		case identity == service:
			if numbers := b.otherPorts(service, m, all); numbers != "" {
				in.Metadata[intention.OtherPortsMetadata] = numbers
			}
		case b.deselected(m):
			in.Metadata[registry.DeselectedMetadata] = identity
		case identity == "default" || slices.Contains(b.Plan.Bound, pod):
			in.Metadata[intention.StandInMetadata] = identity
		}
	}
	b.Plan.Instances = append(b.Plan.Instances, Instance{in, pod, ready})
}

// markDefault lets gRPC clients without a sidecar reach a pod that runs as no Service. They cannot select a port, so
// they get that of its first gRPC Service.
func (b *builder) markDefault(in *pb.Instance, pod *corev1.Pod, protocol pb.Protocol) {
	if protocol != pb.Protocol_PROTOCOL_GRPC && protocol != pb.Protocol_PROTOCOL_HTTP2 || b.service(in.GetIdentity()) != nil {
		return
	}
	if b.defaultPorts[pod] = cmp.Or(b.defaultPorts[pod], in.GetPort()); in.GetPort() != 0 && b.defaultPorts[pod] == in.GetPort() {
		in.Metadata[registry.DefaultServiceMetadata] = "true"
	}
}

// otherPorts returns the value of [intention.OtherPortsMetadata] for a pod that runs as a service.
func (b *builder) otherPorts(service string, m member, all ports) string {
	own := b.service(service)
	if own == nil {
		return ""
	}
	var numbers []string
	for _, p := range all {
		number := p.on(m)
		if p.protocol == pb.Protocol_PROTOCOL_TCP && !leadsTo(own, m, number) && b.belongsToOther(m, number, own) {
			numbers = append(numbers, fmt.Sprint(number))
		}
	}
	return strings.Join(numbers, ",")
}

func isReady(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (b *builder) metadata(pod *corev1.Pod) map[string]string {
	out := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(pod.Labels)) {
		if len(key) <= maxLabelKey && len(out) < maxLabels && !slices.Contains(marks, key) {
			out[key] = pod.Labels[key]
		}
	}
	out[OwnerKey], out["kubernetes-namespace"], out["kubernetes-node"] = b.Owner, b.Name, pod.Spec.NodeName
	return out
}

// Label returns a Kubernetes name unchanged if it is a DNS label, and otherwise its start and a hash.
func Label(name string) string {
	if valid.IsLabel(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.46s-%x", strings.ReplaceAll(name, ".", "-"), sum[:8])
}
