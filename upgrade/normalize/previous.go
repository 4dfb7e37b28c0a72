package normalize

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// Stored returns the form in which a message is stored, which is the message itself with one exception.
//
// A region on 0.5.0 passes records on to its members and peers on 0.4.0, which this version cannot see. They would ignore that an
// access policy takes credentials from elsewhere, and admit requests. Such a policy keeps the form of 0.5.0, in which they admit none.
func Stored(m proto.Message) proto.Message {
	plain, _ := m.(*pb.Access)
	x := plain.GetExternal()
	if plain.GetConsumerNamespace()+plain.GetBasic().GetUserSet()+x.GetNamespace()+x.GetOrigin() == "" {
		return m
	}
	rules, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&pb.Access{Allow: plain.GetAllow()}) // they have been validated
	out := proto.CloneOf(plain)
	out.Allow = []*pb.AccessRule{{Clients: []string{"0.0.0.0/32"}}}
	unknown := protowire.AppendTag(out.ProtoReflect().GetUnknown(), lastHidden, protowire.BytesType)
	out.ProtoReflect().SetUnknown(protowire.AppendBytes(unknown, rules))
	return out
}
