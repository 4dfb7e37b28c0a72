package rollouts

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/memregion"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// simulated is a proxy. Like an Envoy it reports periodically, each at its own moment, and not always to the node that configures it.
type simulated struct {
	n       int
	key     uint64
	gone    bool
	had     bool // a candidate, ever
	counted *pb.AnswerCounts
	report  *pb.AnswerCounts
	at      time.Time
	hadAt   time.Time
}

// region is three nodes on the real state machine, with simulated proxies, in virtual time.
type region struct {
	*memregion.Region
	t       *testing.T
	runners map[string]*Runner
	alive   []string
	leader  string
	silent  string // a node that is alive and does not answer
	proxies []*simulated
	// status is the answer to a request; 0: there is no request. Each proxy is asked 20 times a second.
	status    func(p *simulated, candidate bool) int
	rejection string // what canaries say
	random    *rand.Rand
	seconds   int
	interval  int // of reports, in seconds
}

func simulate(t *testing.T, proxies int, test func(r *region)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		r := &region{
			Region: memregion.New(t), t: t, alive: []string{"n1", "n2", "n3"}, leader: "n1",
			status: answers(200, 200), random: rand.New(rand.NewPCG(1, 2)), interval: 5,
		}
		r.restart()
		r.connect(proxies)
		test(r)
	})
}

func answers(stable, candidate int) func(*simulated, bool) int {
	return func(_ *simulated, has bool) int {
		if has {
			return candidate
		}
		return stable
	}
}

// sometimes returns a status with a probability in percent, and else 200.
func (r *region) sometimes(status, percent int) int {
	if r.random.IntN(100) < percent {
		return status
	}
	return 200
}

// restart makes all nodes forget what is not in the store.
func (r *region) restart() {
	r.runners = map[string]*Runner{}
	for _, node := range r.alive {
		r.runners[node] = New(Config{
			Region: r, Node: node, Leader: func() string { return r.leader }, View: r.View,
			Sample: func(k registry.RolloutKey) (*pb.RolloutSample, error) { return r.sample(node, k), nil },
		})
	}
}

func (r *region) connect(proxies int) {
	for range proxies {
		n := len(r.proxies)
		r.proxies = append(r.proxies, &simulated{n: n, key: registry.ProxyKey(registry.NamespaceOf("", ""), fmt.Sprint(n)), counted: &pb.AnswerCounts{}})
	}
}

func (r *region) Alive() []string { return r.alive }

func (r *region) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	switch {
	case node == r.silent:
		return nil, errors.New("no answer")
	case method == MethodSample:
		return r.runners[node].HandleSample(ctx, "", payload)
	default:
		return r.runners[node].HandleStatus(ctx, "", payload)
	}
}

func (r *region) onTrial(p *simulated) bool {
	return slices.ContainsFunc(r.View().RunningRollouts(), func(x *registry.RolloutView) bool { return x.HasCanary(p.key) })
}

func (r *region) sample(node string, k registry.RolloutKey) *pb.RolloutSample {
	out := &pb.RolloutSample{}
	rollout, _ := r.View().Rollout(k.Ref)
	for _, p := range r.proxies {
		if !p.gone && r.alive[p.n%len(r.alive)] == node {
			m := &pb.RolloutSample_Proxy{Key: p.key, Id: fmt.Sprint("edge-", p.n), Applied: rollout.HasCanary(p.key), OnTrial: r.onTrial(p)}
			m.Recovering = !m.GetOnTrial() && time.Since(p.hadAt) < time.Duration(2*r.interval+1)*time.Second
			if m.GetApplied() && r.rejection != "" {
				m.Applied, m.Rejection = false, r.rejection
			}
			out.Proxies = append(out.Proxies, m)
		}
		if !p.gone && r.alive[p.n/2%len(r.alive)] == node && p.report != nil {
			out.Reports = append(out.Reports, &pb.RolloutSample_Report{
				Key: p.key, Stamp: p.at.UnixMilli(), Age: durationpb.New(time.Since(p.at)), Period: &durationpb.Duration{Seconds: int64(r.interval)}, Answers: p.report,
			})
		}
	}
	return out
}

// run lets virtual time pass.
func (r *region) run(d time.Duration) {
	for range d / period {
		time.Sleep(period)
		r.seconds++
		for _, p := range r.proxies {
			r.serve(p)
		}
		for _, node := range r.alive {
			r.runners[node].steps = r.runners[node].round(r.t.Context())
		}
	}
}

func (r *region) serve(p *simulated) {
	has := r.onTrial(p)
	if has {
		p.had, p.hadAt = true, time.Now()
	}
	for range 20 {
		switch status := r.status(p, has); {
		case status >= 500:
			p.counted.Failed++
		case status >= 400:
			p.counted.Refused++
		case status > 0:
			p.counted.Succeeded++
		}
	}
	if (r.seconds+2*p.n)%r.interval == 0 {
		p.report, p.at, p.counted = p.counted, time.Now(), &pb.AnswerCounts{}
	}
}

func refOf(name string) registry.Ref { return registry.RefTo(record.KindResilience, "", "", name) }

// begin writes policies with a rollout, once all proxies have reported.
func (r *region) begin(plan *pb.Rollout, names ...string) {
	r.t.Helper()
	r.run(time.Duration(2*r.interval) * time.Second)
	r.write(plan, names...)
}

func (r *region) write(plan *pb.Rollout, names ...string) {
	r.t.Helper()
	for _, name := range names {
		op, _, err := registry.PutResourceOp(r.View(), registry.ResourceOf(record.KindResilience, &pb.Resilience{
			Name: name, Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: name}, Balance: &pb.Balance{Hash: &pb.Hash{Header: "x-user"}}, Rollout: plan,
		}), registry.Condition{}, registry.Write{})
		if err != nil {
			r.t.Fatal(err)
		}
		r.Do(op)
	}
}

// after lets time pass and checks what the last node says of the rollout of `web`, and how many proxies ever had a candidate.
func (r *region) after(d time.Duration, want string, had int) {
	r.t.Helper()
	r.run(d)
	r.expect("web", want)
	if got := len(slices.DeleteFunc(slices.Clone(r.proxies), func(p *simulated) bool { return !p.had })); got != had {
		r.t.Fatalf("%d proxies had the candidate, want %d", got, had)
	}
}

func (r *region) expect(name, want string) {
	r.t.Helper()
	rollout, _ := r.View().Rollout(refOf(name))
	s := r.runners[r.alive[len(r.alive)-1]].Status(r.t.Context(), rollout)
	if got := fmt.Sprintf("%s %d %s", s.GetState(), s.GetStep(), s.GetReason()); !strings.Contains(got, want) {
		r.t.Fatalf("%s after %d s: got %q, want %q", name, r.seconds, got, want)
	}
	if stored := r.View().WrittenAt(refOf(name)) != 0; stored != rollout.Promoted() {
		r.t.Fatalf("%s is %s, and stored: %t", name, s.GetState(), stored)
	}
}
