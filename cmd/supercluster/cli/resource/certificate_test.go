package resource

import (
	"bytes"
	"encoding/pem"
	"regexp"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/test/testutil/testca"
)

func TestCertificateStatus(t *testing.T) {
	now, ca := time.Now(), testca.New()
	acme := &pb.ACME{Hosts: []string{"shop.example"}}
	failed := &pb.ACMEStatus{State: pb.ACMEState_ACME_STATE_FAILED, NextAttempt: timestamppb.New(now), LastError: "no\x1b[2J\nline %s"}
	issued := &pb.ACMEStatus{State: pb.ACMEState_ACME_STATE_ISSUED, RenewAt: timestamppb.New(now)}
	for _, c := range []struct {
		from, until int // in days
		certificate *pb.TLSCertificate
		want        string
	}{
		{0, 0, &pb.TLSCertificate{Acme: acme}, `shop.example +not-issued +- +pending`},
		{-4, 2, &pb.TLSCertificate{Acme: acme, Status: issued}, ` valid .* at 2`},
		{-5, 1, &pb.TLSCertificate{Acme: acme, Status: failed}, ` expiring .* failed, retry at .*\n+shop: last error: no\\[ -~]+\\nline %s\n$`},
		{-350, 15, &pb.TLSCertificate{}, ` valid .* manual`},
		{-350, 13, &pb.TLSCertificate{}, ` expiring .* manual`},
		{-90, -1, &pb.TLSCertificate{Origin: "eu"}, ` expired .* by region eu\n+shop: .* apply the original document`},
		{-4, 2, &pb.TLSCertificate{Acme: acme, Status: &pb.ACMEStatus{State: issued.GetState(), RenewAt: timestamppb.New(now.Add(-time.Hour))}}, `is overdue`},
	} {
		if c.certificate.Name = "shop"; c.until != 0 {
			leaf := ca.Issue(testca.Valid(now.AddDate(0, 0, c.from), now.AddDate(0, 0, c.until)))
			c.certificate.Chain = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Certificate[0]}))
			c.certificate.Expires = timestamppb.New(now.AddDate(0, 0, c.until))
		}
		var out bytes.Buffer
		a := &cli.App{}
		a.Out, a.Flags.Output = &out, cli.OutputTable
		err := a.PrintPlain(describeCertificates([]*pb.Resource{{Value: &pb.Resource_Certificate{Certificate: c.certificate}}}, now))
		if err != nil || !regexp.MustCompile(c.want).Match(out.Bytes()) {
			t.Errorf("got %q, %v; want %s", out.String(), err, c.want)
		}
	}
}
