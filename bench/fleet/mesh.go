package fleet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/fleet/sidecar"
)

const (
	// InstancesPerService is the number of instances of each service. The first has a simulated sidecar.
	InstancesPerService = 10
	// Uses is the number of services that each sidecar uses.
	Uses = 20
	// MinServices is the smallest mesh in which a service can use that many others.
	MinServices = Uses + 2
	// MaxServices is bounded by the addresses of instances.
	MaxServices = 1 << 16

	// shared is the service that every sidecar uses.
	shared = 0
	// changing is the instance of each service whose weight changes.
	changing    = 1
	firstWeight = 100
	appPort     = 8080
	sidecarPort = 21000
)

// mesh says which service uses which. Services are numbered, and the same size always gives the same mesh.
type mesh struct {
	names []string
	index map[string]int
	// uses has the shared service first, and then others at random. users is the reverse.
	uses, users [][]int
}

func newMesh(services int) *mesh {
	m := &mesh{index: map[string]int{}, uses: make([][]int, services), users: make([][]int, services)}
	random := rand.New(rand.NewPCG(1, uint64(services)))
	for s := range services {
		m.names = append(m.names, fmt.Sprintf("service-%05d", s))
		m.index[m.names[s]] = s
		m.uses[s] = []int{shared}
		for len(m.uses[s]) < Uses {
			if other := random.IntN(services); other != s && !slices.Contains(m.uses[s], other) {
				m.uses[s] = append(m.uses[s], other)
			}
		}
		for _, used := range m.uses[s] {
			m.users[used] = append(m.users[used], s)
		}
	}
	return m
}

// usedBy returns the names of the services that a service uses.
func (m *mesh) usedBy(service int) []string {
	var names []string
	for _, used := range m.uses[service] {
		names = append(names, m.names[used])
	}
	return names
}

// address returns a loopback address for an instance. Nothing listens on it or connects to it.
func address(service, instance int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(1 + instance), byte(service >> 8), byte(service)})
}

func (m *mesh) instance(service, n int, weight uint32) *pb.Instance {
	return &pb.Instance{
		Service: m.names[service], Id: fmt.Sprintf("%s-%d", m.names[service], n),
		Address: address(service, n).String(), Port: appPort, SidecarPort: sidecarPort, Weight: weight,
	}
}

// endpoints returns what sidecars must have for a service whose changing instance has a weight.
func endpoints(service int, weight uint32) []sidecar.Endpoint {
	all := make([]sidecar.Endpoint, InstancesPerService)
	for n := range all {
		all[n] = sidecar.Endpoint{Address: netip.AddrPortFrom(address(service, n), sidecarPort), Weight: firstWeight}
	}
	all[changing].Weight = weight
	return all
}
