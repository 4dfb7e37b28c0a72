package inject

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"supercluster/internal/base/fault"
)

const storage = corev1.ResourceEphemeralStorage

var (
	// compute has the resources that decide the quality-of-service class.
	compute = []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory}
	// usual is used where a sidecar must have a limit or a request, and none is configured.
	usual = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("250m"), corev1.ResourceMemory: resource.MustParse("256Mi")}

	// storageRequest holds the program. storageLimit also holds the copy that replaces it when the init container
	// runs again, and the 50 MiB of logs that kubelet keeps.
	storageRequest = resource.MustParse("128Mi")
	storageLimit   = resource.MustParse("320Mi")
	// A sidecar without a copy of the program stores only its logs.
	logsRequest = resource.MustParse("16Mi")
	logsLimit   = resource.MustParse("64Mi")
	// memoryWithProgram holds the program, and either its replacement or the running sidecar.
	memoryWithProgram = resource.MustParse("256Mi")
)

// Rules are what a namespace demands of the resources of its pods.
type Rules struct {
	Ranges []corev1.LimitRange
	Quotas []corev1.ResourceQuota
}

// Under returns a copy of the settings for a namespace with some rules.
func (c Config) Under(rules Rules) *Config {
	c.rules = rules
	return &c
}

// sizing is the calculation of the resources of the injected containers.
type sizing struct {
	corev1.ResourceRequirements
	Rules
	pod *corev1.Pod
	// asked is what the pod's annotations say. Nothing overrides it.
	asked corev1.ResourceRequirements
	// programMedium is that of the volume for the program.
	programMedium corev1.StorageMedium
}

// size chooses resources with which a pod keeps its quality-of-service class, is admitted, and is not evicted.
func (c *Config) size(pod *corev1.Pod, o *options) (*sizing, error) {
	s := &sizing{ResourceRequirements: noResources(), Rules: c.rules, pod: pod, asked: o.resources}
	class, shared := classOf(Applications(pod)), hasSharedResources(pod)
	// An earlier injection comes first, because it has the defaults that other admission plugins have added since.
	s.add(proxyOf(pod).Resources, class != corev1.PodQOSBestEffort)
	s.add(c.Resources, class == corev1.PodQOSGuaranteed || class == corev1.PodQOSBurstable && !shared)
	s.add(s.asked, true)
	for _, name := range compute {
		if class == corev1.PodQOSGuaranteed {
			s.guarantee(name)
		} else if class == corev1.PodQOSBurstable {
			s.applyDefaults(name)
			s.satisfyQuotas(name)
			s.applyBounds(name)
		}
	}
	s.reserveStorage(o)
	if s.programMedium == corev1.StorageMediumMemory {
		if err := s.reserveMemory(class); err != nil {
			return nil, err
		}
	}
	return s, checkRequests(s.ResourceRequirements)
}

func (s *sizing) add(layer corev1.ResourceRequirements, withCompute bool) {
	for to, from := range map[*corev1.ResourceList]corev1.ResourceList{&s.Requests: layer.Requests, &s.Limits: layer.Limits} {
		for name, amount := range from {
			if withCompute || !slices.Contains(compute, name) {
				(*to)[name] = amount
			}
		}
	}
}

func has(list corev1.ResourceList, name corev1.ResourceName) bool {
	amount := list[name]
	return amount.Sign() > 0
}

func less(a, b resource.Quantity) bool { return a.Cmp(b) < 0 }

func larger(a, b resource.Quantity) resource.Quantity {
	if less(a, b) {
		return b
	}
	return a
}

func plus(a, b resource.Quantity) resource.Quantity {
	sum := a.DeepCopy()
	sum.Add(b)
	return sum
}

func minus(a, b resource.Quantity) resource.Quantity {
	rest := a.DeepCopy()
	rest.Sub(b)
	return rest
}

func limitsOf(c *corev1.Container) corev1.ResourceList { return c.Resources.Limits }

// requestsOf includes the requests that default to a limit.
func requestsOf(c *corev1.Container) corev1.ResourceList {
	all := corev1.ResourceList{}
	maps.Copy(all, c.Resources.Limits)
	maps.Copy(all, c.Resources.Requests)
	return all
}

// classOf returns the class of a pod that has only these containers, and no resources of its own.
func classOf(containers []*corev1.Container) corev1.PodQOSClass {
	some, all := false, len(containers) > 0
	for _, c := range containers {
		requests, limits := requestsOf(c), limitsOf(c)
		for _, name := range compute {
			some = some || has(requests, name) || has(limits, name)
			all = all && has(limits, name) && limits[name].Equal(requests[name])
		}
	}
	switch {
	case all:
		return corev1.PodQOSGuaranteed
	case some:
		return corev1.PodQOSBurstable
	}
	return corev1.PodQOSBestEffort
}

// hasSharedResources reports whether a pod has a budget for all its containers, which then decides its class.
func hasSharedResources(pod *corev1.Pod) bool {
	shared := pod.Spec.Resources
	return shared != nil && slices.ContainsFunc(compute, func(name corev1.ResourceName) bool {
		return has(shared.Requests, name) || has(shared.Limits, name)
	})
}

// total returns the most that the containers of a pod have at one time.
func total(pod *corev1.Pod, name corev1.ResourceName, of func(*corev1.Container) corev1.ResourceList) resource.Quantity {
	var running, peak resource.Quantity
	for i := range pod.Spec.InitContainers {
		c := &pod.Spec.InitContainers[i]
		now := plus(running, of(c)[name])
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			running = now
		}
		peak = larger(peak, now)
	}
	for i := range pod.Spec.Containers {
		running = plus(running, of(&pod.Spec.Containers[i])[name])
	}
	return larger(peak, running)
}

// guarantee makes a request equal to its limit, unless annotations set both.
func (s *sizing) guarantee(name corev1.ResourceName) {
	var amount resource.Quantity
	switch {
	case has(s.asked.Requests, name) && has(s.asked.Limits, name):
		return
	case has(s.asked.Requests, name) || has(s.asked.Limits, name):
		amount = larger(s.asked.Requests[name], s.asked.Limits[name])
	default:
		if !has(s.Limits, name) {
			s.Limits[name] = larger(s.Requests[name], usual[name])
		}
		s.applyBounds(name)
		amount = larger(s.Requests[name], s.Limits[name])
	}
	s.Requests[name], s.Limits[name] = amount, amount
}

// reserveStorage keeps the sidecar from counting against the storage limits of the application. kubelet evicts a pod
// whose volumes and logs exceed the sum of the limits that its containers have, even if only one has any.
func (s *sizing) reserveStorage(o *options) {
	if !slices.ContainsFunc(Applications(s.pod), func(c *corev1.Container) bool { return has(c.Resources.Limits, storage) }) {
		delete(s.Limits, storage) // it would become the limit of the whole pod
		return
	}
	request, limit := storageRequest, storageLimit
	if o.builtin() {
		request, limit = logsRequest, logsLimit
	}
	s.Limits[storage] = larger(s.Limits[storage], larger(s.Requests[storage], limit))
	if most, bounded := s.ceiling(storage); bounded && less(most, limit) {
		s.Requests[storage], s.Limits[storage] = resource.Quantity{}, larger(most, resource.Quantity{})
		if !o.builtin() {
			s.programMedium = corev1.StorageMediumMemory
		}
	} else {
		s.Requests[storage] = larger(s.Requests[storage], request)
	}
	s.applyBounds(storage)
}

// reserveMemory makes room for the program in memory, where it counts against the limits of the init container and the pod.
func (s *sizing) reserveMemory(class corev1.PodQOSClass) error {
	const memory = corev1.ResourceMemory
	tooLow := func(limits corev1.ResourceList) bool {
		return has(limits, memory) && less(limits[memory], memoryWithProgram)
	}
	most, bounded := s.ceiling(memory)
	var obstacle string
	switch {
	case bounded && less(most, memoryWithProgram):
		obstacle = "a LimitRange"
	case tooLow(s.asked.Limits), class == corev1.PodQOSGuaranteed && tooLow(s.Limits) && has(s.asked.Requests, memory):
		obstacle = "its annotation"
	case s.pod.Spec.Resources != nil && tooLow(s.pod.Spec.Resources.Limits):
		obstacle = "the pod's limit"
	case tooLow(s.Limits):
		s.Limits[memory] = memoryWithProgram
		if class == corev1.PodQOSGuaranteed {
			s.Requests[memory] = memoryWithProgram
		}
		s.applyBounds(memory)
	}
	if obstacle == "" {
		return nil
	}
	return fault.New(fault.Invalid, "the sidecar has no room for its program: a LimitRange leaves it less than %s of ephemeral-storage, "+
		"and %s less than %s of memory", new(storageLimit).String(), obstacle, new(memoryWithProgram).String()).WithHint("raise either of them")
}

// growSharedResources raises the budget of an injected pod where its containers request more, which Kubernetes rejects.
// The limit grows as much as the request, so that the class stays.
func growSharedResources(pod *corev1.Pod) {
	if pod.Spec.Resources == nil {
		return
	}
	shared := pod.Spec.Resources
	for _, name := range compute {
		request, stated := shared.Requests[name]
		needed := total(pod, name, requestsOf)
		if !stated || !less(request, needed) {
			continue
		}
		shared.Requests[name] = needed
		if has(shared.Limits, name) {
			shared.Limits[name] = plus(shared.Limits[name], minus(needed, request))
		}
	}
}

func checkRequests(r corev1.ResourceRequirements) error {
	for name, limit := range r.Limits {
		if request := r.Requests[name]; less(limit, request) {
			return fault.New(fault.Invalid, "the sidecar's %s request of %s exceeds its limit of %s", name, &request, &limit).
				WithHint("set both %[1]sproxy-%[2]s-request and %[1]sproxy-%[2]s-limit", prefix, name)
		}
	}
	return nil
}

func noResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: corev1.ResourceList{}, Limits: corev1.ResourceList{}}
}

// CheckResources rejects resources with which no pod could be admitted.
func (c *Config) CheckResources(field string) error {
	if checkRequests(c.Resources) != nil || len(c.Resources.Claims) > 0 {
		return fault.Field(field, "must have no claims, and no request that exceeds its limit")
	}
	return nil
}
