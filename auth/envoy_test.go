package auth

import (
	"encoding/base64"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

func TestCheckOf_UserSetIsHiddenFromOlderServices(t *testing.T) {
	const readByRelease040 = "supercluster-auth-check"
	for set, readable := range map[string]bool{"": true, "staff": false} {
		sent := &pb.AuthCheck{Policy: &pb.Access{Basic: &pb.BasicAuth{UserSet: set}}}
		encoded, _ := proto.Marshal(sent)
		key := policy.AuthCheckKey(sent.GetPolicy())
		got, err := checkOf(metadata.NewIncomingContext(t.Context(), metadata.Pairs(key, base64.RawURLEncoding.EncodeToString(encoded))))
		if err != nil || !proto.Equal(got, sent) || (key == readByRelease040) != readable {
			t.Errorf("set %q is sent as %s, and read as %v, %v", set, key, got, err)
		}
	}
}
