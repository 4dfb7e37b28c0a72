package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/test/testutil/bubble"
)

// fakeRegion is a healthy region of three nodes, as n1 sees it.
type fakeRegion struct {
	*Survey
	// n3, if set, replaces the response of n3.
	n3    func(context.Context) error
	calls atomic.Int32
}

func (r *fakeRegion) sources(node string) Sources {
	return Sources{
		Node: node,
		Own: func() *pb.GetStatusResponse {
			return &pb.GetStatusResponse{Version: "v1", Secrets: &pb.SecretsStatus{AllRead: true}, Certificates: r.Status.GetCertificates()}
		},
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, r.Nodes[0].Metrics, rbacInitialized+" 1\n", administratorExpiry+" +Inf\n", "requests{tenant=\"shop\"} 1\n")
		}),
		Call: func(ctx context.Context, to string, method uint8, payload []byte) ([]byte, error) {
			r.calls.Add(1)
			if method != noderpc.Survey {
				return nil, fmt.Errorf("method %d", method)
			}
			if to == "n3" && r.n3 != nil {
				return nil, r.n3(ctx)
			}
			return NewSurveyor(r.sources(to)).Handle(ctx, node, payload)
		},
		Status:     func(context.Context) (*pb.GetStatusResponse, error) { return r.Status, nil },
		Federation: func(context.Context) (*pb.GetFederationResponse, error) { return r.Federation, r.FederationErr },
		Schedules:  func(context.Context) (*pb.ListScheduleStatusResponse, error) { return r.Schedules, r.SchedulesErr },
		Members: func(context.Context) (*pb.ListMembersResponse, error) {
			resp := &pb.ListMembersResponse{}
			for _, n := range r.Nodes {
				resp.Members = append(resp.Members, n.Member)
			}
			return resp, nil
		},
	}
}

func newFakeRegion() *fakeRegion {
	r := &fakeRegion{Survey: healthy()}
	r.Status.Certificates[0].NotAfter.Seconds = time.Now().Add(time.Hour).Unix()
	return r
}

func (r *fakeRegion) report(t *testing.T) *pb.DiagnoseResponse {
	t.Helper()
	s, err := NewSurveyor(r.sources("n1")).Survey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range s.Nodes {
		if strings.Contains(n.Metrics, "shop") {
			t.Errorf("%s sent metrics that no check reads: %s", n.Name(), n.Metrics)
		}
	}
	return Report(s)
}

func TestSurveyor_SkipsWhatItCannotCheck(t *testing.T) {
	const silent = "ports skipped, clock skipped, disk room skipped, file limits skipped, certificates skipped, secrets skipped, versions skipped"
	failing := func(err error) func(*fakeRegion) {
		return func(r *fakeRegion) { r.n3 = func(context.Context) error { return err } }
	}
	lone := func(dev bool) func(*fakeRegion) {
		return func(r *fakeRegion) { r.Nodes, r.Schedules, r.Status.Dev = r.Nodes[:1], nil, dev }
	}
	for name, c := range map[string]struct {
		spoil           func(*fakeRegion)
		want, lastError string
	}{
		"healthy": {func(*fakeRegion) {}, "ports skipped", ""},
		"dead":    {func(r *fakeRegion) { r.Nodes[2].Member.Alive = false }, "members failed, " + silent, "it is not responding"},
		"hanging": {
			func(r *fakeRegion) { r.n3 = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() } },
			silent, "no response within 2s",
		},
		"internal cause": {failing(fault.Wrap(fault.Internal, errors.New("/private/path"), "cannot read")), silent, "cannot read"},
		"no leader": {
			func(r *fakeRegion) {
				r.Status.Leader, r.Schedules, r.SchedulesErr = "", nil, fault.New(fault.Unavailable, "no leader")
			},
			"members failed, ports skipped, backups skipped", "",
		},
		"relayed peer": {
			func(r *fakeRegion) {
				r.Federation.Reachability = &pb.Reachability{Regions: []*pb.RegionReach{{State: pb.ReachState_REACH_STATE_AWAY}}}
			},
			"ports skipped, peers warning", "",
		},
		"island":     {func(r *fakeRegion) { r.Federation.Reachability = &pb.Reachability{Island: true} }, "ports skipped, peers warning", ""},
		"no metrics": {func(r *fakeRegion) { r.Nodes[0].Metrics = "" }, "ports skipped, disk room skipped, file limits skipped", ""},
		"one node":   {lone(false), "members warning, ports skipped, backups warning", ""},
		"dev":        {lone(true), "members info, ports skipped, backups info", ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newFakeRegion()
				c.spoil(r)
				report := r.report(t)
				var got []string
				results := map[string][]string{}
				for _, f := range report.GetFindings() {
					results[f.GetCheck()] = append(results[f.GetCheck()], f.GetResult())
					if f.GetResult() != "ok" {
						got = append(got, f.GetCheck()+" "+f.GetResult())
					}
				}
				if got := strings.Join(slices.Compact(got), ", "); got != c.want {
					t.Errorf("found %q, want %q", got, c.want)
				}
				for check, all := range results {
					if slices.Contains(all, "skipped") && slices.Contains(all, "ok") {
						t.Errorf("%s is both skipped and passed", check)
					}
				}
				last := report.GetMembers()[len(r.Nodes)-1]
				if last.GetError() != c.lastError || (last.GetVersion() == "v1") != (c.lastError == "") {
					t.Errorf("the last member is %v, want the error %q", last, c.lastError)
				}
			})
		})
	}
}

func TestRegion_WarnsAboutDevInTheCLI(t *testing.T) {
	s := healthy()
	s.Nodes, s.Status.Dev = s.Nodes[:1], true
	if got := Region(s)[0]; got.Check != "members" || got.Result != Warning {
		t.Errorf("found %+v", got)
	}
}

func TestSurveyor_SharesASurveyForTwoSeconds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newFakeRegion()
		r.n3 = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		v := NewSurveyor(r.sources("n1"))
		survey := func(ctx context.Context) {
			if s, err := v.Survey(ctx); err != nil || s.Nodes[1].Err != nil {
				t.Errorf("survey: %v, %v", s, err)
			}
		}
		gone, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var callers sync.WaitGroup
		callers.Go(func() { survey(gone) })
		synctest.Wait()
		for range 20 {
			callers.Go(func() { survey(t.Context()) })
		}
		began := time.Now()
		if _, err := v.Survey(gone); err == nil || time.Since(began) != time.Second {
			t.Errorf("a caller whose deadline passed got %v after %v", err, time.Since(began))
		}
		callers.Wait()
		if took := time.Since(began); took != askTimeout {
			t.Errorf("the survey took %v: it must outlive its first caller", took)
		}
		time.Sleep(reuseFor - time.Millisecond)
		if survey(t.Context()); r.calls.Load() != 2 {
			t.Errorf("%d calls, want one for each other node", r.calls.Load())
		}
		time.Sleep(time.Millisecond)
		if survey(t.Context()); r.calls.Load() != 4 {
			t.Errorf("%d calls after the survey expired, want 4", r.calls.Load())
		}
	})
}
