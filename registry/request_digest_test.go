package registry

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/envelope"
)

func TestDigestRequest_IgnoresWhatRetriesChange(t *testing.T) {
	route := &pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Priority: 3}
	read := proto.CloneOf(route)
	read.Meta = &pb.Meta{ModifyRevision: 7}
	first := DigestRequest(&pb.PutRouteRequest{Route: route}).Hash(nil)
	for name, retry := range map[string]*pb.PutRouteRequest{
		"forwarded":  {Route: hidingHost(route), Options: &pb.WriteOptions{SeenRevision: 9}},
		"read again": {Route: read, ExpectRevision: 7},
	} {
		if DigestRequest(retry).Hash(nil) != first {
			t.Errorf("%s: the hash differs", name)
		}
	}
	read.Hosts = []string{"other.example"}
	if DigestRequest(&pb.PutRouteRequest{Route: hidingHost(read)}).Hash(nil) == first {
		t.Error("a hidden field does not count")
	}
}

func TestDigestRequest_KeysSecrets(t *testing.T) {
	one, _ := envelope.FromBytes(bytes.Repeat([]byte{1}, 32))
	two, _ := envelope.FromBytes(bytes.Repeat([]byte{2}, 32))
	for name, request := range map[string]func(string) proto.Message{
		"secret": func(s string) proto.Message {
			return &pb.PutSecretRequest{Value: &pb.SecretValue{Fields: map[string]string{"a": s, "b": "", "c": ""}}}
		},
		"webhook":     func(s string) proto.Message { return &pb.Webhook{Secret: s} },
		"certificate": func(s string) proto.Message { return &pb.TLSCertificate{Key: s} },
	} {
		x, y := DigestRequest(request("x")), DigestRequest(request("y"))
		if x.Hash(nil) != y.Hash(nil) || x.Hash(one).Secrets == x.Hash(two).Secrets {
			t.Errorf("%s: the hash allows guessing the secret without the key", name)
		}
		if x.Hash(one) == y.Hash(one) || x.Hash(one) != DigestRequest(request("x")).Hash(one) {
			t.Errorf("%s: the keyed hash does not identify the secret", name)
		}
	}
}
