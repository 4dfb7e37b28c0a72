package secrets

import (
	"bytes"
	"context"
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/store"
)

// keepBinary returns the value of a write through the Vault API. That API shows a binary field as base64, so a field
// that a client writes back unchanged gets its bytes again. A client that restores an earlier version states the
// current one, so only such a write is compared with all versions.
func keepBinary(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest) (*pb.SecretValue, error) {
	value, status := req.GetValue(), d.Secret.GetStatus()
	if !store.IsThrough(ctx) {
		return value, nil
	}
	decoded := map[string][]byte{}
	for name, text := range value.GetFields() {
		content, err := base64.StdEncoding.DecodeString(text)
		if err == nil && base64.StdEncoding.EncodeToString(content) == text && !slices.Contains(value.GetJsonFields(), name) {
			decoded[name] = content
		}
	}
	for _, v := range slices.Backward(status.GetVersions()) {
		if len(decoded) == 0 || req.ExpectVersion == nil && v.GetVersion() != status.GetVersion() {
			break
		}
		old, err := d.Earlier(ctx, v)
		if err != nil {
			return nil, err
		}
		for name, content := range decoded {
			if text, ok := old.GetFields()[name]; ok && text == value.GetFields()[name] {
				delete(decoded, name)
			} else if binary, ok := old.GetBinaryFields()[name]; ok && bytes.Equal(binary, content) {
				value = proto.CloneOf(value)
				proto.Merge(value, &pb.SecretValue{BinaryFields: map[string][]byte{name: content}})
				delete(value.Fields, name)
				delete(decoded, name)
			}
		}
	}
	return value, nil
}
