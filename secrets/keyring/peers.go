package keyring

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

// Peers reaches the other nodes of the region.
type Peers interface {
	// Others lists the other members, by whether they can be called.
	Others() (up, down []string)
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// peerTimeout gives another node enough time to report that its KMS does not respond.
const peerTimeout = kmsTimeout + time.Second

type reply struct {
	node   string
	status *pb.SealStatus
	err    error
}

func (r *Ring) others() (up, down []string) {
	if r.cfg.Peers == nil {
		return nil, nil
	}
	return r.cfg.Peers.Others()
}

// DownNodes returns the members that cannot be asked whether they can decrypt a new master key.
func (r *Ring) DownNodes() []string {
	_, down := r.others()
	return down
}

// ask calls Handle on the other live nodes.
func (r *Ring) ask(ctx context.Context, payload []byte) []reply {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	up, _ := r.others()
	replies := make([]reply, len(up))
	var calls sync.WaitGroup
	for i, node := range up {
		calls.Go(func() {
			status := &pb.SealStatus{}
			data, err := r.cfg.Peers.Call(ctx, node, noderpc.KeyRing, payload)
			if err == nil {
				err = proto.Unmarshal(data, status)
			}
			replies[i] = reply{node, status, err}
		})
	}
	calls.Wait()
	return replies
}

// offer has the other live nodes decrypt a master key that is not stored yet.
func (r *Ring) offer(ctx context.Context, candidate *unwrapped) []reply {
	r.candidate.Store(candidate)
	payload, _ := proto.Marshal(candidate.stored) // its only string is the name of a wrapper, which is ASCII
	return r.ask(ctx, payload)
}

// Handle serves noderpc.KeyRing. An empty payload asks for the status of this node. A StoredKey asks
// whether the node could decrypt that master key after a restart.
func (r *Ring) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if len(payload) == 0 {
		return proto.Marshal(r.nodeStatus(ctx))
	}
	stored := &pb.StoredKey{}
	if err := proto.Unmarshal(payload, stored); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the proposed master key")
	}
	keys := r.cfg.Load()
	status := &pb.SealStatus{Node: r.cfg.Node, Wrapper: keys.primaryName()}
	if candidate, err := keys.unwrap(ctx, stored); err != nil {
		status.Sealed, status.Reason = true, asFault(err).Message
	} else {
		r.candidate.Store(candidate) // so that the node does not depend on the KMS when the key is stored
	}
	return proto.Marshal(status)
}

// Nodes returns the status of each node that responds, by name.
func (r *Ring) Nodes(ctx context.Context) []*pb.SealStatus {
	all := []*pb.SealStatus{r.nodeStatus(ctx)}
	for _, reply := range r.ask(ctx, nil) {
		if reply.err == nil {
			all = append(all, reply.status)
		}
	}
	slices.SortFunc(all, func(a, b *pb.SealStatus) int { return strings.Compare(a.GetNode(), b.GetNode()) })
	return all
}

// UnsealedPeers returns the other nodes that report that they are unsealed.
func (r *Ring) UnsealedPeers(ctx context.Context) (nodes []string) {
	for _, reply := range r.ask(ctx, nil) {
		if reply.err == nil && !reply.status.GetSealed() {
			nodes = append(nodes, reply.node)
		}
	}
	return nodes
}

func (r *Ring) nodeStatus(ctx context.Context) *pb.SealStatus {
	s := r.Status(ctx)
	status := &pb.SealStatus{Node: r.cfg.Node, Wrapper: r.keys.Load().primaryName(), Warning: s.Warning}
	if why := r.unusable(); why != nil {
		status.Sealed, status.Reason = true, why.Text()
	}
	return status
}
