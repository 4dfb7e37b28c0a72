package fakeserver

import (
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// PutSecret sets the current version of a secret, and announces it. A zero time means no expiry. The
// region itself ignores the expiry.
func (r *Region) PutSecret(name string, version uint64, expires time.Time, fields map[string]string) {
	response := &pb.RevealSecretResponse{
		Value:   &pb.SecretValue{Fields: map[string]string{}, BinaryFields: map[string][]byte{}},
		Version: &pb.SecretVersion{Version: version},
	}
	for field, value := range fields {
		if utf8.ValidString(value) {
			response.Value.Fields[field] = value
		} else {
			response.Value.BinaryFields[field] = []byte(value)
		}
	}
	if !expires.IsZero() {
		response.Version.Expires = timestamppb.New(expires)
	}
	r.mu.Lock()
	r.secrets[name] = response
	r.mu.Unlock()
	r.Commit("secret", JSON(name, fmt.Sprintf(`{"version":%d}`, version)))
}

// DeleteSecret deletes a secret, and announces that.
func (r *Region) DeleteSecret(name string) {
	r.mu.Lock()
	delete(r.secrets, name)
	r.mu.Unlock()
	r.Delete("secret", name)
}

// RevealSecret implements the RPC for the current version.
func (s *Server) RevealSecret(_ context.Context, request *pb.RevealSecretRequest) (*pb.RevealSecretResponse, error) {
	r := s.region
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Reveals.Add(1)
	switch response := r.secrets[request.GetName()]; {
	case s.Down.Load():
		return nil, errStopped
	case r.denied[request.GetName()]:
		return nil, status.ToGRPC(fault.New(fault.Denied, "the caller lacks a permission"))
	case s.Sealed.Load():
		return nil, status.ToGRPC(fault.New(fault.Sealed, "%s is sealed", s.Address))
	case response == nil:
		return nil, status.ToGRPC(fault.New(fault.NotFound, "secret %q does not exist", request.GetName()))
	default:
		return response, nil
	}
}
