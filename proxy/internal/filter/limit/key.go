package limit

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
	"supercluster/limits/rule"
	"supercluster/proxy/internal/message"
)

// keyRoom is the size of a key that needs no allocation.
const keyRoom = 256

// key finds the values that select a bucket. It encodes them as the servers encode Envoy's descriptor.
type key struct {
	parts, headers []keyPart
}

// keyPart is the consumer unless it has another source.
type keyPart struct {
	entry  string
	level  int
	client bool
	header string
	claim  []string
}

func compileKey(parts []*pb.BuiltinKeyPart) (k key, err error) {
	for _, m := range parts {
		p := keyPart{entry: m.GetEntry(), level: int(m.GetLevel()), client: m.GetClient(), header: m.GetHeader(), claim: m.GetClaim().GetPath()}
		switch {
		case p.header != "":
			k.headers = append(k.headers, p)
		case p.client || m.GetConsumer() || len(p.claim) > 0:
			k.parts = append(k.parts, p)
		default:
			return k, fault.New(fault.Unsupported, "the limit key %q is not supported", p.entry).WithHint("upgrade the proxy")
		}
	}
	return k, nil
}

func (k *key) appendTo(b []byte, r *message.Request) []byte {
	for n := range k.parts {
		b = k.parts[n].appendTo(b, r)
	}
	withoutHeaders := len(b)
	for _, p := range k.headers {
		// Only the first line counts, so that a client cannot get a new bucket by adding another.
		at := slices.IndexFunc(r.Header, func(f message.Field) bool { return f.Name == p.header })
		if at < 0 {
			return rule.AppendPart(rule.AppendPart(b[:withoutHeaders], rule.HeadersEntry), rule.NoValue)
		}
		b = rule.AppendPart(rule.AppendPart(b, p.entry), r.Header[at].Value)
	}
	return b
}

func (p *keyPart) appendTo(b []byte, r *message.Request) []byte {
	b = rule.AppendPart(b, p.entry)
	var value string
	switch {
	case p.client:
		var room [64]byte
		network := sourcelimit.Source(r.Client.Addr()) // empty for the clients of a Unix socket
		return rule.AppendPart(b, network.AppendTo(room[:0]))
	case len(p.claim) > 0:
		claims, last := r.Caller(p.level).Claims, len(p.claim)-1
		for _, name := range p.claim[:last] {
			claims, _ = claims[name].(map[string]any)
		}
		value, _ = claims[p.claim[last]].(string)
	default:
		value = r.Caller(p.level).Consumer
	}
	return rule.AppendPart(b, cmp.Or(value, rule.NoValue))
}
