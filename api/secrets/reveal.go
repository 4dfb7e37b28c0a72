package secrets

import (
	"cmp"
	"context"
	"encoding/hex"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

// revealAttempts bounds the reads of a secret whose versions are destroyed while it is being read.
const revealAttempts = 4

// RevealSecret returns the value of a version.
func (s *Service) RevealSecret(ctx context.Context, req *pb.RevealSecretRequest) (*pb.RevealSecretResponse, error) {
	ref, err := s.authorize(ctx, access.VerbReveal, req)
	if err != nil {
		return nil, err
	}
	if req.GetPrevious() && req.GetVersion() != 0 {
		return nil, fault.Field("previous", "cannot be combined with version")
	}
	read := req.GetRead()
	if read.GetConsistency() == pb.Consistency_CONSISTENCY_UNSPECIFIED && read.GetSession() == "" && read.GetMaxAge() == nil {
		read = linearizable
	}
	for attempt := 1; ; attempt++ {
		v, header, err := s.Core.Reads.View(ctx, read, record.ClassConfig)
		if err == nil {
			err = checkCopy(v, ref, req.GetRead())
		}
		if err != nil {
			return nil, err
		}
		resp, err := s.reveal(ctx, v.View, ref, req)
		if err == nil {
			resp.Header = header
		}
		if !fault.Is(err, fault.Conflict) || attempt == revealAttempts {
			return resp, err
		}
		read = linearizable
	}
}

var linearizable = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}

// checkCopy rejects the read of a copy from another region if the copy cannot meet the read options.
// A secret that this region has given up is a copy of unknown age. A reveal is never forwarded.
func checkCopy(v *core.Reading, ref registry.Ref, o *pb.ReadOptions) error {
	m, ok := v.Secret(ref.NamespaceKey, ref.Name)
	if !ok || m.Message.GetStatus().GetHome() == "" && m.Message.GetStatus().GetSuccessor() == "" {
		return nil
	}
	status := m.Message.GetStatus()
	if o.GetConsistency() == pb.Consistency_CONSISTENCY_HOME || o.GetSession() != "" {
		return fault.New(fault.NotHome, "%s is a copy from region %q, so it cannot be read at the consistency levels home and session",
			ref, cmp.Or(status.GetHome(), status.GetSuccessor())).
			WithHint("read it from a server of that region, or use another level")
	}
	var home record.Origin
	id, _ := hex.DecodeString(status.GetHomeId())
	if copy(home.Home[:], id) == 0 {
		home.Home[0] = 0xff // no region has this ID, so the age is unknown
	}
	return v.Bounded(o, func(t core.Touched) { t.Record(&home) })
}

func (s *Service) reveal(ctx context.Context, v *registry.View, ref registry.Ref, req *pb.RevealSecretRequest) (*pb.RevealSecretResponse, error) {
	number := req.GetVersion()
	m, exists := v.Secret(ref.NamespaceKey, ref.Name)
	if exists && req.GetPrevious() {
		if number = secretspec.Previous(m.Message, time.Now()).GetVersion(); number == 0 {
			return nil, fault.New(fault.NotFound, "%s has no previous version whose overlap period still lasts", ref)
		}
	}
	value, version, err := s.Store.Read(ctx, v, ref, number)
	if err != nil {
		return nil, err
	}
	return &pb.RevealSecretResponse{Value: value, Version: version, Labels: m.Message.GetLabels(), Home: m.Message.GetStatus().GetHome()}, nil
}
