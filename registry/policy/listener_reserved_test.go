package policy

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestNormalReserved(t *testing.T) {
	for certificates, want := range map[string]string{
		"a b=b.test,c.test":   "",
		"a=a.test b":          "the first certificate",
		"a b=b.test b":        "listed twice",
		"a b=*.test":          "exact host name",
		"a b=B.test":          "lower case",
		"a b=b.test c=b.test": "listed once",
	} {
		l := &pb.GatewayListener{Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS}
		for entry := range strings.FieldsSeq(certificates) {
			words := strings.FieldsFunc(entry, func(c rune) bool { return c == '=' || c == ',' })
			l.Certificates = append(l.Certificates, &pb.ServedCertificate{Certificate: words[0], Hosts: words[1:]})
		}
		if err := normalReserved("listener", l); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", certificates, err, want)
		}
	}
}

func TestNormalize_RejectsUnusableSettings(t *testing.T) {
	for field, err := range map[string]error{
		"timeout":    normalConnection("connection", new(&pb.BackendConnection{Timeout: durationpb.New(2 * time.Hour)})),
		"persistent": normalHash("hash", &pb.Hash{Cookie: "a", Persistent: true}),
		"status":     normalConnections(&pb.ConnectionLimit{Max: 1, Status: 500}),
	} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
