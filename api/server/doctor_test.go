//go:build integration

package server

import (
	"context"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

func findingsOf(resp *pb.DiagnoseResponse, check string) (all string) {
	for _, f := range resp.GetFindings() {
		if f.GetCheck() == check {
			all += f.GetResult() + ": " + f.GetDetail() + "\n"
		}
	}
	return all
}

// The callers share one survey, but each sees only what it could read through other methods.
func TestDoctor_RevealsOnlyWhatTheCallerMayRead(t *testing.T) {
	w := newWorld(t)
	diagnose := func(name, rules string) (*pb.DiagnoseResponse, error) {
		w.write(t, `{"role":{"tenant":"*","name":"`+name+`","rules":`+rules+`}}`)
		w.grant(t, name, access.AllTenants, name, "")
		return pb.NewDoctorServiceClient(w.conn).Diagnose(w.as(t.Context(), name), &pb.DiagnoseRequest{})
	}
	_, err := diagnose("status", `[{"verbs":["get"],"kinds":["cluster"]}]`)
	if !fault.Is(fromGRPC(err), fault.Denied) {
		t.Errorf("without `list cluster`: %v", err)
	}
	for _, c := range []struct{ name, kinds, want string }{
		{"everything", `"cluster","federation"`, "ok: none"},
		{"cluster", `"cluster"`, "skipped: this check requires the permission `get federation`"},
		{"again", `"cluster","federation"`, "ok: none"},
	} {
		resp, err := diagnose(c.name, `[{"verbs":["get","list"],"kinds":[`+c.kinds+`]}]`)
		if got := findingsOf(resp, "peers"); err != nil || got != c.want+"\n" {
			t.Errorf("%s: %q, %v, want %q", c.name, got, err, c.want)
		}
		if got := findingsOf(resp, "disk room"); !strings.Contains(got, "failed: alarm no space") {
			t.Errorf("%s: disk room: %q", c.name, got)
		}
	}
}

func TestDoctor_AsksTheLeaderAboutPeers(t *testing.T) {
	leader := newHarness(t, func(c *Config) { c.Federation = &fakeFederation{node: "n2"} })
	for want, ask := range map[string]func(context.Context, string, []byte) ([]byte, error){
		"ok: none\n": leader.HandleAsk,
		"skipped: n2 is busy\n": func(context.Context, string, []byte) ([]byte, error) {
			return nil, fault.New(fault.Unavailable, "n2 is busy")
		},
	} {
		h := newHarness(t, func(c *Config) { c.Federation, c.Principal = &fakeFederation{node: "n1"}, as(access.RoleReader) })
		h.region.mu.Lock()
		h.region.Elect("n2")
		h.region.ask = ask
		h.region.mu.Unlock()
		resp, err := pb.NewDoctorServiceClient(h.conn).Diagnose(t.Context(), &pb.DiagnoseRequest{})
		if got := findingsOf(resp, "peers"); err != nil || got != want {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	}
}
