package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/keyspace"
)

// store is the replicated store that clients see as their cluster: the region, or the group for a namespace that
// survives its region.
type store struct {
	Region
	// cluster caches the cluster ID.
	cluster atomic.Uint64
	status  statusCache
}

// storeOf returns the store of a namespace.
func (api *API) storeOf(space keyspace.Space) (*store, error) {
	if !space.InGroup() {
		return &api.own, nil
	}
	keys, err := space.Store()
	if err != nil {
		return nil, err
	}
	replica := keys.Region().(Region) // it has the type of the server's own region
	s := api.group.Load()
	if s == nil || s.Region != replica {
		s = &store{Region: replica}
		api.group.Store(s)
	}
	return s, nil
}

// header returns the header of a call's response at a revision. It has no cluster ID and no term while the store is unavailable.
func (api *API) header(ctx context.Context, revision uint64) *etcdserverpb.ResponseHeader {
	s, err := api.storeOf(api.space(ctx))
	if err != nil {
		return &etcdserverpb.ResponseHeader{Revision: int64(revision)}
	}
	return s.header(revision)
}

// latestIn returns the header at the revision that this node has of a namespace.
func (api *API) latestIn(space keyspace.Space) *etcdserverpb.ResponseHeader {
	s, err := api.storeOf(space)
	if err != nil {
		return &etcdserverpb.ResponseHeader{}
	}
	return s.latest()
}

// LatestFor returns the header of a response at this node's revision of the store of a call's namespace.
func (api *API) LatestFor(ctx context.Context) *etcdserverpb.ResponseHeader {
	return api.latestIn(api.space(ctx))
}

func (s *store) header(revision uint64) *etcdserverpb.ResponseHeader {
	self, _, term := s.Leadership()
	return &etcdserverpb.ResponseHeader{ClusterId: s.clusterID(), MemberId: self, Revision: int64(revision), RaftTerm: term}
}

func (s *store) latest() *etcdserverpb.ResponseHeader { return s.header(s.Freshness().Positions.Data) }

// clusterID identifies the history of the store. As in etcd, a restore changes it, which tells clients that
// the revision and the Raft term may have gone back.
func (s *store) clusterID() uint64 {
	if id := s.cluster.Load(); id != 0 {
		return id
	}
	history := s.HistoryID()
	if history == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(history))
	id := binary.BigEndian.Uint64(sum[:]) | 1
	s.cluster.Store(id)
	return id
}
