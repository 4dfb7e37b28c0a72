package registry

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestCheck_RejectsWithoutQuotingSecrets(t *testing.T) {
	const http, tcp, alias = pb.CheckType_CHECK_TYPE_HTTP, pb.CheckType_CHECK_TYPE_TCP, pb.CheckType_CHECK_TYPE_ALIAS
	header := func(name, value string) *pb.Check {
		return &pb.Check{Type: http, Headers: []*pb.CheckHeader{{Name: name, Value: value}}}
	}
	long := strings.Repeat("hunter2", 1200)
	for _, tt := range []struct {
		check       *pb.Check
		field, text string
	}{
		{header("X", "hunter2\r\nY: z"), "headers[0].value", "control character"},
		{header("Authorization: hunter2", ""), "headers[0].name", "not a valid header name"},
		{header("Host", "hunter2 x"), "headers[0].value", "not a valid host"},
		{header("content-length", "1"), "headers[0].name", "determined by the body"},
		{header("X", long), "headers", "the limit is 8192"},
		{&pb.Check{Type: http, Body: long}, "body", "the limit is 8192"},
		{&pb.Check{Type: http, Method: "GET /"}, "method", "not a valid HTTP method"},
		{&pb.Check{Type: http, Address: "http://me:hunter2@a"}, "address", "neither an IP address nor a host name"},
		{&pb.Check{Type: tcp, Address: "a.example:80"}, "address", "includes a port"},
		{&pb.Check{Type: tcp, Body: "hunter2"}, "body", "only valid for http and https"},
		{&pb.Check{Type: tcp, Warn: 3}, "warn", "must be less than `fall`"},
		{&pb.Check{Type: tcp, Alias: &pb.CheckAlias{}}, "alias", "only valid for alias checks"},
		{&pb.Check{Type: alias}, "alias", "is missing"},
		{&pb.Check{Type: alias, Alias: &pb.CheckAlias{Instance: "a"}}, "alias.service", "is missing"},
		{&pb.Check{Type: pb.CheckType_CHECK_TYPE_EXTERNAL, Ttl: durationpb.New(time.Hour)}, "ttl", "not valid for external checks"},
		{&pb.Check{Type: pb.CheckType_CHECK_TYPE_TTL, FollowRedirects: true}, "follow_redirects", "not valid for ttl checks"},
	} {
		_, err := NormalCheck(tt.check)
		wantFault(t, err, fault.Invalid, "check."+tt.field, tt.text)
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error has a secret: %v", err)
		}
	}
}

func TestCheck_SameQuestion(t *testing.T) {
	s := newStore(t)
	register := func(change *pb.Check) *pb.Instance {
		in := web("a")
		in.Checks = []*pb.Check{{Id: "c", Type: pb.CheckType_CHECK_TYPE_HTTP}}
		proto.Merge(in.Checks[0], change)
		_, out, err := RegisterOp(s.view, in, Write{})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	was := register(&pb.Check{Method: "GET", Fall: 10})
	for change, same := range map[*pb.Check]bool{
		{Method: "POST"}: false, {Body: "x"}: false, {Headers: []*pb.CheckHeader{{Name: "A"}}}: false, {FollowRedirects: true}: false,
		{Address: "a.example"}: false, {Type: pb.CheckType_CHECK_TYPE_H2PING}: false, {Type: pb.CheckType_CHECK_TYPE_EXTERNAL}: false,
		{Type: pb.CheckType_CHECK_TYPE_GRPC, Tls: &pb.BackendTLS{}}: false,
		{Warn: 1}: true, {Rise: 100}: true, {Timeout: durationpb.New(time.Minute)}: true,
	} {
		now := register(change)
		if got := SameQuestion(was, now, was.Checks[0], now.Checks[0]); got != same {
			t.Errorf("%v: same question %v", change, got)
		}
	}
}

func TestCheck_TenantBoundAddress(t *testing.T) {
	s := newStore(t)
	for address, denied := range map[string]bool{"127.0.0.1": true, "LocalHost.": true, "a.example": false, "10.0.0.9": false} {
		in := web("a")
		in.Address, in.Checks = "10.0.0.1", []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP, Address: address}}
		if _, _, err := RegisterOp(s.view, in, Write{TenantBound: true}); fault.Is(err, fault.Denied) != denied || !denied && err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}
