package authn

import (
	"bytes"
	"net/url"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/registry/rbac"
)

// CheckURL rejects a URL with a token or a JWT in its path or query, because proxies and browsers
// record URLs. The error does not contain the URL.
func CheckURL(u *url.URL) error {
	leaks := hasCredential(u.Path)
	for part := range strings.SplitSeq(u.RawQuery, "&") {
		if decoded, err := url.QueryUnescape(part); err == nil {
			part = decoded
		}
		leaks = leaks || hasCredential(part) || strings.HasPrefix(part, "access_token=")
	}
	if !leaks {
		return nil
	}
	return fault.New(fault.Invalid, "a token must not be sent in a URL").
		WithHint("send it in the header `Authorization: Bearer TOKEN`, and replace this token, because URLs are often logged")
}

func hasCredential(text string) bool { return rbac.ContainsToken(text) || redact.ContainsJWT(text) }

// CheckWrite keeps tokens out of the store. It redacts them in the message of a write, and rejects a
// request with one in any other text field. It does not inspect config values, which are opaque.
func CheckWrite(request proto.Message) error {
	if write, ok := request.(interface{ GetOptions() *pb.WriteOptions }); ok && write.GetOptions() != nil {
		write.GetOptions().Message = redact.All(write.GetOptions().GetMessage())
	}
	switch r := request.(type) {
	case *pb.RevokeTokenRequest: // the handler explains how to revoke a token by its accessor
		request = r.GetOptions()
	case *pb.PutSecretRequest: // the value is stored encrypted
		request = &pb.PutSecretRequest{Name: r.GetName(), Settings: r.GetSettings(), Options: r.GetOptions()}
	case *pb.PutConfigRequest: // the most frequent write avoids reflection
		c := r.GetConfig()
		if !rbac.ContainsToken(c.GetName()) && !rbac.ContainsToken(r.GetOptions().GetRequestId()) {
			return nil
		}
	case *pb.RegisterInstanceRequest: // encoding is several times faster than reflection, and leaves text as it is
		if encoded, err := proto.Marshal(request); err == nil && !bytes.Contains(encoded, []byte(rbac.TokenPrefix)) {
			return nil
		}
	}
	if path, found := findToken(request.ProtoReflect()); found {
		return fault.Field(path, "must not contain an API token, because it would be stored in plain text").
			WithHint("refer to a token by its name; to authenticate, send it with --token-file or `Authorization: Bearer`")
	}
	return nil
}

// findToken returns the path of a text field that contains a token.
func findToken(m protoreflect.Message) (path string, found bool) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.IsMap():
			value.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				if path, found = findTokenIn(field.MapKey(), key.Value()); !found {
					path, found = findTokenIn(field.MapValue(), value)
				}
				return !found
			})
		case field.IsList():
			for i, list := 0, value.List(); i < list.Len() && !found; i++ {
				path, found = findTokenIn(field, list.Get(i))
			}
		default:
			path, found = findTokenIn(field, value)
		}
		if found {
			path = strings.TrimSuffix(string(field.Name())+"."+path, ".")
		}
		return !found
	})
	return path, found
}

func findTokenIn(field protoreflect.FieldDescriptor, value protoreflect.Value) (path string, found bool) {
	if field.Kind() == protoreflect.MessageKind {
		return findToken(value.Message())
	}
	return "", field.Kind() == protoreflect.StringKind && rbac.ContainsToken(value.String())
}
