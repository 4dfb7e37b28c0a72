package kv

import (
	"encoding/base64"
	"encoding/binary"
	"hash/fnv"

	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// listID is a hash of what a list selects. A page token has it, a number and a name. The token grants no access:
// every page is authorized.
type listID uint64

const tokenHeader = 16

func listOf(what string, req scoped, selects ...string) listID {
	ns, h := registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), fnv.New64a()
	for _, s := range append([]string{what, ns.Tenant, ns.Namespace}, selects...) {
		h.Write(append(binary.AppendUvarint(nil, uint64(len(s))), s...))
	}
	return listID(h.Sum64())
}

func (l listID) token(number uint64, name string) string {
	raw := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(l)), number)
	return base64.RawURLEncoding.EncodeToString(append(raw, name...))
}

// position returns the content of a token. The empty token has 0 and "".
func (l listID) position(token string) (number uint64, name string, err error) {
	if token == "" {
		return 0, "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(raw) < tokenHeader {
		return 0, "", errPageToken("the token was not issued by this server")
	}
	if listID(binary.BigEndian.Uint64(raw)) != l {
		return 0, "", errPageToken("the token belongs to a request with different names or filters")
	}
	return binary.BigEndian.Uint64(raw[8:]), string(raw[tokenHeader:]), nil
}

func errPageToken(why string) error {
	return fault.Field("page_token", "%s", why).WithHint("repeat the same request with next_page_token from the previous response")
}
