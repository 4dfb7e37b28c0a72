//go:build integration

package dns

import (
	"slices"
	"strings"
	"testing"
)

func TestDig(t *testing.T) {
	s := serve(t, exampleConfig(t))
	short := []struct {
		args []string
		want []string
	}{
		{[]string{"web.service.sc.internal"}, []string{"10.0.0.1", "10.0.0.2"}},
		{[]string{"web.service.consul", "+tcp"}, []string{"10.0.0.1", "10.0.0.2"}},
		{[]string{"web.service.sc.internal", "AAAA"}, []string{"2001:db8::6"}},
		{[]string{"_web._v1.service.sc.internal", "SRV"}, []string{"0 10 9001 0a000001.addr.sc.internal."}},
		{[]string{"0a000001.addr.sc.internal"}, []string{"10.0.0.1"}},
		{[]string{"v2.web.service.sc.internal", "TXT"}, []string{`"owner=shop"`, `"tag=v2"`}},
		{[]string{"web.service.team-a.ns.sc.internal"}, []string{"10.1.0.1"}},
	}
	for _, tt := range short {
		got := strings.Split(strings.TrimSpace(dig(t, s, append(tt.args, "+short")...)), "\n")
		slices.Sort(got)
		if !slices.Equal(got, tt.want) {
			t.Errorf("dig %v: %q, want %q", tt.args, got, tt.want)
		}
	}
	full := []struct {
		args []string
		want string
	}{
		{[]string{"none.service.sc.internal"}, "status: NXDOMAIN"},
		{[]string{"down.service.sc.internal"}, "status: NOERROR"},
		{[]string{"down.service.sc.internal"}, "hostmaster.sc.internal."},
		{[]string{"example.org"}, "status: REFUSED"},
		{[]string{"web.service.sc.internal", "ANY", "+notcp"}, "status: REFUSED"},
		{[]string{"web.service.sc.internal"}, "flags: qr aa rd; QUERY: 1, ANSWER: 2"},
		{[]string{"WeB.SERVICE.sc.Internal"}, ";WeB.SERVICE.sc.Internal."},
		{[]string{"sc.internal", "+edns=1", "+noednsnegotiation"}, "status: BADVERS"},
	}
	for _, tt := range full {
		out := dig(t, s, tt.args...)
		if !strings.Contains(out, tt.want) || strings.Contains(out, "Warning") || strings.Contains(out, "WARNING: Message") {
			t.Errorf("dig %v: no %q in\n%s", tt.args, tt.want, out)
		}
	}
}

// dig shows responses for names with regions, and the mark of a stale response.
func TestDig_Regions(t *testing.T) {
	reg := regions(t)
	s := serve(t, Config{
		View: reg.View, Region: "dc1", Ages: oldIf(func(region [16]byte) bool { return region[0] == 3 }),
	})
	for name, want := range map[string]string{
		"web.service.dc3": "10.3.0.1", "web.service.team-a.ns.dc2": "10.2.2.1", "db.service.global": "10.2.1.1\n10.3.1.1",
	} {
		if got := strings.TrimSpace(dig(t, s, name+".sc.internal", "+short")); got != want {
			t.Errorf("dig %s: %q, want %q", name, got, want)
		}
	}
	for _, tt := range []struct {
		args []string
		want string
		not  string
	}{
		{[]string{"web.service.dc2.sc.internal"}, "EDE: 3 (Stale Answer)", "SERVFAIL"},
		{[]string{"web.service.dc2.sc.internal", "+noedns"}, "10.2.0.1", "EDE"},
		{[]string{"web.service.dc3.sc.internal"}, "10.3.0.1", "EDE"},
		{[]string{"web.service.dc7.sc.internal"}, "status: NXDOMAIN", "EDE"},
		{[]string{"far.service.dc2.sc.internal"}, "status: NOERROR", "SERVFAIL"},
	} {
		out := dig(t, s, tt.args...)
		if !strings.Contains(out, tt.want) || strings.Contains(out, tt.not) || strings.Contains(out, "Warning") || strings.Contains(out, "WARNING: Message") {
			t.Errorf("dig %v: no %q, or %q, in\n%s", tt.args, tt.want, tt.not, out)
		}
	}
}
