package operate

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
)

// TestCertificateText: whoever reads a status sees without counting days that it is time to renew.
func TestCertificateText(t *testing.T) {
	past, later := timestamppb.New(time.Now().Add(-time.Hour)), timestamppb.New(time.Now().Add(time.Hour))
	for _, tt := range []struct {
		c          *pb.Certificate
		begin, end string
	}{
		{nil, "-", "-"},
		{&pb.Certificate{NotAfter: later}, "until ", "Z"},
		{&pb.Certificate{NotAfter: later, EndsSoon: true}, "until ", ": renew it"},
		{&pb.Certificate{NotAfter: past, EndsSoon: true}, "expired ", ": renew it"},
	} {
		if got := certificateText(tt.c); !strings.HasPrefix(got, tt.begin) || !strings.HasSuffix(got, tt.end) {
			t.Errorf("%v is shown as %q", tt.c, got)
		}
	}
}
