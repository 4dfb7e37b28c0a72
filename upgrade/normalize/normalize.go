// Package normalize converts values that releases up to 0.5.0 wrote into their plain form. See Stored for what this version writes.
//
// Those releases moved some settings to places where still older servers did not look. The resulting forms remain in
// stores, backups and signed feeds for good, and servers of 0.5.0 also send them in forwarded calls. So every decoder of
// such a value calls this package. Stored bytes are never rewritten, and must be compared with SameValue.
//
// Release 0.5.0 reads the plain form with the same meaning. The package is pure, and its functions are safe for concurrent
// use on different messages.
package normalize

import (
	"bytes"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

const (
	// The reserved fields from firstHidden to lastHidden hold the hosts of a route, or a gateway with the true listeners, or an
	// access policy with the true allow rules. The number depends on the releases that were not to see them.
	firstHidden protowire.Number = 1000
	lastHidden  protowire.Number = 1002
	// hiddenWeight is set in the weight of an instance that has a node, is a backup or is in maintenance.
	hiddenWeight = 1 << 30
	// sslmodePrefix precedes the sslmode of some rotation settings in the copy of a secret.
	sslmodePrefix = "8:"
)

// Message converts a decoded route, gateway, access policy, instance or secret rotation in place. It does not change other
// messages, or one that is already plain. If hidden listeners or rules cannot be decoded, the visible ones stay, which admit less.
func Message(m proto.Message) {
	switch m := m.(type) {
	case *pb.Route:
		for _, host := range takeHidden(m) {
			m.Hosts = append(m.Hosts, string(host))
		}
	case *pb.Gateway:
		if hidden := new(pb.Gateway); decodeHidden(m, hidden) {
			m.Listeners = hidden.GetListeners()
		}
	case *pb.Access:
		if hidden := new(pb.Access); decodeHidden(m, hidden) {
			m.Allow = hidden.GetAllow()
		}
	case *pb.Instance:
		if m.GetWeight()&hiddenWeight != 0 {
			m.Weight &^= hiddenWeight
		}
	case *pb.SecretRotation:
		if mode, ok := strings.CutPrefix(m.GetPostgres().GetSslmode(), sslmodePrefix); ok {
			m.Postgres.Sslmode = mode
		}
	}
}

// decodeHidden removes the hidden fields of m, and reports whether it has decoded the last one, which is the most complete.
func decodeHidden(m, into proto.Message) bool {
	values := takeHidden(m)
	return len(values) > 0 && proto.Unmarshal(values[len(values)-1], into) == nil
}

// takeHidden removes the hidden fields of a message, and returns their values in order. Other unknown fields stay.
func takeHidden(m proto.Message) (values [][]byte) {
	var others []byte
	rest := []byte(m.ProtoReflect().GetUnknown())
	for len(rest) > 0 {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			break
		}
		if number >= firstHidden && number <= lastHidden && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(rest)
			value, _ := protowire.ConsumeBytes(rest[tag:])
			values = append(values, value)
		} else {
			others = append(others, rest[:size]...)
		}
		rest = rest[size:]
	}
	if len(values) > 0 {
		m.ProtoReflect().SetUnknown(append(others, rest...))
	}
	return values
}

// SameValue reports whether two stored values of a kind are equal, apart from the form in which they were written.
// The state machine must not call it, because replicas on 0.5.0 compare bytes.
func SameValue(kind record.Kind, a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	first, second := decode(kind, a), decode(kind, b)
	return first != nil && second != nil && proto.Equal(first, second)
}

// decode returns the plain message of a stored value. It returns nil if that is corrupt, or if the kind has only one form.
func decode(kind record.Kind, value []byte) proto.Message {
	var m proto.Message
	switch kind {
	case record.KindRoute:
		m = new(pb.Route)
	case record.KindGateway:
		m = new(pb.Gateway)
	case record.KindAccess:
		m = new(pb.Access)
	case record.KindInstance:
		m = new(pb.Instance)
	default:
		return nil
	}
	if proto.Unmarshal(value, m) != nil {
		return nil
	}
	Message(m)
	return m
}

// AdoptionSteps returns the steps of an adoption, which may be nil. The first releases stored none, so it derives the only
// step from the other fields and the ID of the region that adopted the records.
func AdoptionSteps(stored *pb.StoredAdoption, home [16]byte) []*pb.AdoptionStep {
	if stored == nil || len(stored.GetSteps()) > 0 {
		return stored.GetSteps()
	}
	return []*pb.AdoptionStep{{From: stored.GetFrom(), Home: home[:], Time: stored.GetTime(), Principal: stored.GetPrincipal()}}
}
