package federation

import (
	"bytes"
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
)

// The responses to rpc.SecretCopy.
var copyCurrent, copyOutdated = []byte{0}, []byte{1}

// AskCopyOutdated asks a peer whether its copy of a secret of this region serves a version that is older
// than the current one of m. Only the leader can ask, and only over a direct link.
func (f *Federation) AskCopyOutdated(ctx context.Context, region [16]byte, tenant uint32, m *pb.Secret) (bool, error) {
	var uid [16]byte
	if err := f.here.Read(func(r state.Reader) (err error) {
		uid, err = tenantUID(r, tenant)
		return err
	}); err != nil {
		return false, err
	}
	question, err := local.Encode(m)
	if err != nil {
		return false, err
	}
	body, err := f.uplinks.Ask(ctx, region, rpc.SecretCopy, append(uid[:], question...))
	return !bytes.Equal(body, copyCurrent), err
}

// answerSecretCopy answers AskCopyOutdated.
func (f *Federation) answerSecretCopy(from [16]byte, payload []byte) ([]byte, error) {
	if f.cfg.CopyOutdated == nil {
		return nil, fault.New(fault.Unsupported, "this region does not store secrets")
	}
	m := &pb.Secret{}
	if len(payload) < 16 || proto.Unmarshal(payload[16:], m) != nil {
		return nil, fault.New(fault.Invalid, "a question about a secret is malformed")
	}
	tenant, err := f.linkedTenant(from, [16]byte(payload))
	switch {
	case fault.Is(err, fault.Denied): // a tenant that is not linked has no copies
		return copyCurrent, nil
	case err != nil:
		return nil, err
	case f.cfg.CopyOutdated(from, tenant, m):
		return copyOutdated, nil
	}
	return copyCurrent, nil
}
