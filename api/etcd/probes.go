package etcd

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// readTimeout bounds the linearizable reads of probes and of MemberList.
const readTimeout = 5 * time.Second

// check is one of the checks of /livez or /readyz. Anybody may ask, so a failure has no details.
type check struct {
	name, failure string
	passes        func(context.Context) bool
}

// Probes serves the paths that require no credentials: /version, /health, /livez and /readyz.
type Probes struct {
	api *API
	// serving reports whether the node serves local reads.
	serving func() bool
	checks  map[string][]check
}

// Probes returns the handler of the probes. serving reports whether the node is ready for local reads.
func (api *API) Probes(serving func() bool) *Probes {
	return &Probes{api: api, serving: serving, checks: map[string][]check{
		"livez": {{"serializable_read", "the store cannot be read", func(context.Context) bool {
			_, release, err := api.cfg.Region.Pin()
			if err == nil {
				release()
			}
			return err == nil
		}}},
		"readyz": {
			{"serializable_read", "the node is not ready", func(context.Context) bool { return serving() }},
			{"linearizable_read", "the leader cannot be reached", func(ctx context.Context) bool { return api.own.linearize(ctx) == nil }},
			{"non_learner", "not supported for learner", func(context.Context) bool {
				self, _, _ := api.cfg.Region.Leadership()
				return !api.own.isLearner(self)
			}},
		},
	}}
}

func (s *store) linearize(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	_, err := s.Linearize(ctx)
	return err
}

// Serves reports whether a path is that of a probe.
func (p *Probes) Serves(path string) bool {
	return path == "/version" || path == "/health" || len(p.checksAt(path)) > 0
}

// checksAt returns the checks of a path such as /readyz or /readyz/non_learner.
func (p *Probes) checksAt(path string) []check {
	group, name, one := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return slices.DeleteFunc(slices.Clone(p.checks[group]), func(c check) bool { return one && c.name != name })
}

func (p *Probes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, http.StatusText(http.StatusMethodNotAllowed), http.StatusMethodNotAllowed)
	case r.URL.Path == "/version":
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"etcdserver":"`+Version+`","etcdcluster":"`+Version+`","storage":"`+Version+`"}`) // the client may be gone
	case r.URL.Path == "/health":
		p.health(w, r)
	default:
		p.runChecks(w, r)
	}
}

func (p *Probes) health(w http.ResponseWriter, r *http.Request) {
	result := struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}{Health: "false"}
	query, code := r.URL.Query(), http.StatusServiceUnavailable
	_, leader, _ := p.api.cfg.Region.Leadership()
	switch local := query.Get("serializable") == "true"; {
	case !slices.Contains(query["exclude"], "NOSPACE") && len(p.api.own.lowDisks()) > 0:
		result.Reason = "ALARM NOSPACE"
	case !local && leader == 0:
		result.Reason = "RAFT NO LEADER"
	case !p.serving():
		result.Reason = "RANGE ERROR:the node is not ready"
	case !local && p.api.own.linearize(r.Context()) != nil:
		result.Reason = "RANGE ERROR:etcdserver: request timed out"
	default:
		result.Health, code = "true", http.StatusOK
	}
	text, _ := json.Marshal(result) // strings always encode
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(text) // the client may be gone
}

func (p *Probes) runChecks(w http.ResponseWriter, r *http.Request) {
	var report strings.Builder
	query, failed := r.URL.Query(), false
	for _, c := range p.checksAt(r.URL.Path) {
		switch {
		case slices.Contains(query["exclude"], c.name):
		case c.passes(r.Context()):
			report.WriteString("[+]" + c.name + " ok\n")
		default:
			failed = true
			report.WriteString("[-]" + c.name + " failed: " + c.failure + "\n")
		}
	}
	if failed {
		http.Error(w, report.String(), http.StatusServiceUnavailable)
		return
	}
	if !query.Has("verbose") {
		report.Reset()
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, report.String()+"ok\n") // the client may be gone
}
