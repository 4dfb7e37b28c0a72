package listener

import (
	"math/rand/v2"
	"net/netip"

	"github.com/cespare/xxhash/v2"

	pb "supercluster/api/gen/supercluster/v1"
)

// shares divides connections among clusters. An empty cluster name closes them.
type shares struct {
	all   []*pb.BuiltinShare
	total uint64
	open  bool // some connections reach a cluster
}

func sharesOf(m *pb.BuiltinForward) shares {
	s := shares{all: m.GetShares()}
	if len(s.all) == 0 {
		s.all = []*pb.BuiltinShare{{Cluster: m.GetCluster(), Weight: 1}}
	}
	for _, share := range s.all {
		s.total += uint64(share.GetWeight())
		s.open = s.open || share.GetWeight() > 0 && share.GetCluster() != ""
	}
	return s
}

// random returns the cluster for a new connection.
func (s *shares) random() string { return s.at(rand.Uint64()) }

// ofFlow returns the cluster for a datagram, which is the same for all datagrams from one address and port.
func (s *shares) ofFlow(client netip.AddrPort) string {
	if len(s.all) == 1 {
		return s.all[0].GetCluster()
	}
	var buffer [32]byte
	key, _ := client.AppendBinary(buffer[:0]) // it never fails
	return s.at(xxhash.Sum64(key))
}

func (s *shares) at(n uint64) string {
	n %= max(1, s.total)
	for _, share := range s.all {
		if n < uint64(share.GetWeight()) {
			return share.GetCluster()
		}
		n -= uint64(share.GetWeight())
	}
	return ""
}

func onlyCluster(name string) shares { return sharesOf(&pb.BuiltinForward{Cluster: name}) }
