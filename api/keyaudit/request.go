package keyaudit

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// Intent is the most that a request can do.
type Intent uint8

// The intents, in increasing order.
const (
	// Unknown leaves it to the row of the method.
	Unknown Intent = iota
	Reads
	// Removes frees space or takes access away, and adds nothing.
	Removes
	Adds
)

// IntentOf returns the intent of a request whose method can do several things.
func IntentOf(request any) Intent {
	switch r := request.(type) {
	case *pb.TxnKeysRequest:
		return nativeIntent(r.GetTxn())
	case *etcdserverpb.TxnRequest:
		return etcdIntent(r)
	case *etcdserverpb.AlarmRequest:
		if r.GetAction() == etcdserverpb.AlarmRequest_GET {
			return Reads
		}
		return Removes
	case *etcdserverpb.AuthUserChangePasswordRequest:
		return Removes
	default:
		return Unknown
	}
}

func nativeIntent(t *pb.KeyTxn) Intent {
	intent := Reads
	for _, list := range [2][]*pb.KeyOp{t.GetThen(), t.GetElse()} {
		for _, op := range list {
			switch {
			case op.GetPut() != nil:
				return Adds
			case op.GetDelete() != nil:
				intent = max(intent, Removes)
			case op.GetTxn() != nil:
				intent = max(intent, nativeIntent(op.GetTxn()))
			}
		}
	}
	return intent
}

func etcdIntent(t *etcdserverpb.TxnRequest) Intent {
	intent := Reads
	for _, list := range [2][]*etcdserverpb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		for _, op := range list {
			switch {
			case op.GetRequestPut() != nil:
				return Adds
			case op.GetRequestDeleteRange() != nil:
				intent = max(intent, Removes)
			case op.GetRequestTxn() != nil:
				intent = max(intent, etcdIntent(op.GetRequestTxn()))
			}
		}
	}
	return intent
}

// Detail returns what the names of an entry do not say about a request, or "".
func Detail(request any) string {
	switch r := request.(type) {
	case *etcdserverpb.AuthRoleGrantPermissionRequest:
		return r.GetPerm().GetPermType().String() + " on " + etcdRange(r.GetPerm().GetKey(), r.GetPerm().GetRangeEnd())
	case *etcdserverpb.AuthRoleRevokePermissionRequest:
		return "the permission on " + etcdRange(r.GetKey(), r.GetRangeEnd())
	case *pb.AdvanceRevisionRequest:
		return fmt.Sprintf("raised to at least revision %d", r.GetRevision())
	default:
		return ""
	}
}

func etcdRange(key, end []byte) string {
	r := access.Request{Kind: access.KindKV, Name: string(key), Match: access.MatchRange, End: string(end)}
	switch r.End {
	case "":
		r.Match = access.MatchName
	case "\x00":
		r.End = ""
	}
	return Name(&r)
}
