package certstatus

import (
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestMostUrgent_KeepsTheProblemsOfEachTenant(t *testing.T) {
	other := sample{in: registry.NamespaceOf("other", ""), failing: 1}
	got := mostUrgent(append(slices.Repeat([]sample{{expiring: 1}}, maxSeries), other))
	if len(got) != maxSeries || !slices.Contains(got, other) {
		t.Errorf("got %d series, want %d including that of the other tenant", len(got), maxSeries)
	}
}

func TestFailing_WithoutAnAttempt(t *testing.T) {
	now, settings := time.Now(), &pb.ACME{}
	c := &pb.TLSCertificate{Acme: settings, Expires: timestamppb.New(now.AddDate(0, 1, 0)), Status: &pb.ACMEStatus{
		State: pb.ACMEState_ACME_STATE_ISSUED, RenewAt: timestamppb.New(now), IssuedFor: acmespec.Digest(settings),
	}}
	onTime, overdue := failing(c, now), failing(c, now.Add(time.Hour))
	if settings.Reissue = "again"; onTime || !overdue || !failing(c, now) {
		t.Errorf("on time: %t, overdue: %t, with other settings: %t", onTime, overdue, failing(c, now))
	}
}

func TestSampleOf_ExpiredOnlyIfUsed(t *testing.T) {
	now := time.Now()
	expired := func(left time.Duration, used bool) int64 {
		return sampleOf(registry.NamespaceKey{}, "shop", &pb.TLSCertificate{Expires: timestamppb.New(now.Add(left))}, used, now).expired
	}
	if got := [3]int64{expired(-time.Hour, true), expired(-time.Hour, false), expired(time.Hour, true)}; got != [3]int64{1, 0, 0} {
		t.Errorf("expired and used, unused, expiring: %v", got)
	}
}

func TestFailing_DuringAnOrder(t *testing.T) {
	for _, last := range []string{"", "cannot reach the CA"} {
		c := &pb.TLSCertificate{Acme: &pb.ACME{}, Status: &pb.ACMEStatus{State: pb.ACMEState_ACME_STATE_ORDERING, LastError: last}}
		if got := failing(c, time.Now()); got != (last != "") {
			t.Errorf("with the last error %q: %t", last, got)
		}
	}
}
