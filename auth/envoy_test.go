package auth

import (
	"encoding/base64"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

func TestCheckOf_AlsoReadsTheKeyOfThePreviousRelease(t *testing.T) {
	for _, key := range []string{policy.AuthCheckMetadata, "supercluster-auth-check-8"} {
		sent := &pb.AuthCheck{Policy: &pb.Access{Basic: &pb.BasicAuth{UserSet: "staff"}}}
		encoded, _ := proto.Marshal(sent)
		got, err := checkOf(metadata.NewIncomingContext(t.Context(), metadata.Pairs(key, base64.RawURLEncoding.EncodeToString(encoded))))
		if err != nil || !proto.Equal(got, sent) {
			t.Errorf("%s is read as %v, %v", key, got, err)
		}
	}
}
