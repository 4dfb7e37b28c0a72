package policy

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// normalShare checks what one backend of a route does with its requests.
func normalShare(field string, b *pb.Backend) error {
	if status := b.GetStatus(); status != 0 {
		if status < 400 || status > 599 {
			return fault.Field(field+".status", "%d is not an error status", status).WithHint("use 400 to 599")
		}
		if !proto.Equal(b, &pb.Backend{Status: status, Weight: b.Weight}) {
			return fault.Field(field+".status", "can be combined only with weight").WithHint("remove the other fields, or status")
		}
		return nil
	}
	if err := destination(field, b.GetService(), b.GetNamespace(), b.GetPort()); err != nil {
		return err
	}
	if err := normalBackendHeaders(field+".request_headers", &b.RequestHeaders); err != nil {
		return err
	}
	return normalBackendHeaders(field+".response_headers", &b.ResponseHeaders)
}

func normalBackendHeaders(field string, at **pb.BackendHeaders) error {
	h := HeaderChangeOf(*at)
	if h == nil {
		*at = nil
		return nil
	}
	err := normalHeaderChange(field, h, false) // only templates differ for responses
	*at = &pb.BackendHeaders{Remove: h.GetRemove(), Set: h.GetSet(), Add: h.GetAdd()}
	return err
}

// HeaderChangeOf returns the header changes of a backend in the form of a transform, or nil if there are none.
// The result shares its lists and maps with h.
func HeaderChangeOf(h *pb.BackendHeaders) *pb.HeaderChange {
	if len(h.GetRemove())+len(h.GetSet())+len(h.GetAdd()) == 0 {
		return nil
	}
	return &pb.HeaderChange{Remove: h.GetRemove(), Set: h.GetSet(), Add: h.GetAdd()}
}

// ChangesHeaders reports whether a backend has header changes of its own.
func ChangesHeaders(b *pb.Backend) bool {
	return b.GetRequestHeaders() != nil || b.GetResponseHeaders() != nil
}

// backendKey is equal for backends that differ at most in their weight.
func backendKey(b *pb.Backend) string {
	b = proto.CloneOf(b)
	b.Weight = nil
	key, _ := proto.MarshalOptions{Deterministic: true}.Marshal(b) // it was validated, so it encodes
	return string(key)
}

// MirrorsOf returns `mirror`, if it is set, followed by `mirrors`. The caller must not change the result.
func MirrorsOf(r *pb.Route) []*pb.Mirror {
	if r.GetMirror() == nil {
		return r.GetMirrors()
	}
	return slices.Concat([]*pb.Mirror{r.GetMirror()}, r.GetMirrors())
}

// normalMirrors checks `mirror` and `mirrors`.
func normalMirrors(out *pb.Route) error {
	if n := len(out.GetMirrors()); n > maxMirrors {
		return fault.Field("route.mirrors", "has %d entries, the limit is %d", n, maxMirrors)
	}
	for i, m := range out.GetMirrors() {
		if err := normalMirror(valid.Indexed("route.mirrors", i), out, m); err != nil {
			return err
		}
	}
	return normalMirror("route.mirror", out, out.GetMirror())
}
