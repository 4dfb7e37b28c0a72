package replica

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestCertificate_AdviceAfterARestore(t *testing.T) {
	for want, settings := range map[string]*pb.ACME{"apply its current version": nil, "acme.reissue": {}} {
		c := &certificateStep{local: &pb.TLSCertificate{Acme: settings}, replica: []byte("newer")}
		if err := c.send(t.Context()); err != nil || !strings.Contains(c.problem, want) {
			t.Errorf("got %q, %v; want %q", c.problem, err, want)
		}
	}
}
