//go:build integration

package region

import (
	"context"
	"testing"

	"supercluster/region/record"
)

func TestJoin_OlderVersion(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	req := &joinRequest{Node: "n2", Address: freeAddress(t), Secret: s.invite("n2", "").Secret, Claim: "claim", Level: before}
	s.await("the level", func() bool { return s.node("n1").Status().FeatureLevel == record.FeatureLevel })
	s.refused(s.ask(func(ctx context.Context, m *Members) error { _, err := m.request(ctx, change{Join: req}); return err }), "install the version")
	s.settle("n1")
}
