package soak

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"supercluster/chaos/tally"
)

// report is the content of report.json. Times are in seconds since the start.
type report struct {
	Passed   bool    `json:"passed"`
	Seed     uint64  `json:"seed"`
	Defect   string  `json:"defect,omitempty"`
	Slowdown int     `json:"slowdown"`
	Seconds  float64 `json:"seconds"`
	// Error is why the run ended early.
	Error        string            `json:"error,omitempty"`
	Total        counts            `json:"total"`
	Features     map[string]counts `json:"features"`
	NotRecovered []string          `json:"not_recovered,omitempty"`
	Acknowledged int               `json:"acknowledged_writes"`
	LostWrites   []string          `json:"lost_writes,omitempty"`
	Crashes      []string          `json:"crashes,omitempty"`
	Growth       []growth          `json:"growth"`
	Faults       []faultRecord     `json:"faults"`
	Points       []point           `json:"quiet_points"`
	// Handovers is how many pairs of faults were started while the home had stopped accepting writes for a move.
	Handovers int `json:"handovers_with_faults"`
}

// counts are the requests of a probe, of a feature or of the run.
type counts struct {
	Requests  int     `json:"requests"`
	Succeeded int     `json:"succeeded"`
	Percent   float64 `json:"percent"`
	// LongestOutageSeconds is the longest time for which all requests of one client failed.
	LongestOutageSeconds float64 `json:"longest_outage_seconds"`
	LastError            string  `json:"last_error,omitempty"`
}

type faultRecord struct {
	Second  float64 `json:"second"`
	Kind    string  `json:"kind"`
	Target  string  `json:"target"`
	Seconds float64 `json:"seconds"`
}

type point struct {
	Second              float64          `json:"second"`
	RecoverySeconds     float64          `json:"recovery_seconds"`
	VerificationSeconds float64          `json:"verification_seconds"`
	Usage               map[string]usage `json:"usage"`
}

func (c counts) plus(other counts) counts {
	c.Requests, c.Succeeded = c.Requests+other.Requests, c.Succeeded+other.Succeeded
	if c.Requests > 0 {
		c.Percent = 100 * float64(c.Succeeded) / float64(c.Requests)
	}
	if other.LongestOutageSeconds > c.LongestOutageSeconds {
		c.LongestOutageSeconds, c.LastError = other.LongestOutageSeconds, other.LastError
	}
	return c
}

func (r *report) summarize(probes []*probe, ledgers []*ledger) {
	r.Total, r.Features, r.Acknowledged = counts{}, map[string]counts{}, 0
	for _, p := range probes {
		c := p.snapshot()
		r.Total, r.Features[p.feature] = r.Total.plus(c), r.Features[p.feature].plus(c)
	}
	for _, l := range ledgers {
		r.Acknowledged += int(l.acknowledged.Load())
	}
	r.Growth = growths(r.Points)
}

func (r *report) printFeatures(out io.Writer) {
	text := fmt.Sprintf("\n%-34s %9s %10s %15s\n", "FEATURE", "REQUESTS", "SUCCEEDED", "LONGEST OUTAGE")
	row := func(name string, c counts) {
		text += fmt.Sprintf("%-34s %9d %9.2f%% %13.1f s\n", name, c.Requests, c.Percent, c.LongestOutageSeconds)
	}
	for _, name := range slices.SortedFunc(maps.Keys(r.Features), func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }) {
		row(name, r.Features[name])
	}
	row("total", r.Total)
	_, _ = fmt.Fprintln(out, text)
}

// judge makes the checks of a run.
func (r *report) judge(t *tally.Tally) {
	var never, leaks []string
	for _, name := range slices.Sorted(maps.Keys(r.Features)) {
		if r.Features[name].Succeeded == 0 {
			never = append(never, name)
		}
	}
	for _, g := range r.Growth {
		if g.leaks() {
			leaks = append(leaks, fmt.Sprintf("%s of %s grew from %d to %d; the limit is %d", g.Resource, g.Process, g.Early, g.Late, g.Limit))
		}
	}
	if len(r.Growth) == 0 {
		leaks = append(leaks, fmt.Sprintf("%d quiet points are too few to tell", len(r.Points)))
	}
	check := func(possible bool, problems []string, format string, args ...any) {
		t.Check(possible && len(problems) == 0, "%s", strings.Join(append([]string{fmt.Sprintf(format, args...)}, problems...), "\n       "))
	}
	check(len(r.Features) > 0, never, "each of %d features succeeded", len(r.Features))
	check(true, r.NotRecovered, "all features recovered from %d faults", len(r.Faults))
	check(r.Acknowledged > 0, r.LostWrites, "none of %d acknowledged writes was lost", r.Acknowledged)
	check(r.Handovers > 0, nil, "faults were started during %d moves", r.Handovers)
	check(true, r.Crashes, "no process crashed")
	check(true, leaks, "goroutines, file descriptors and memory did not grow")
}

func (r *report) save(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o600)
}
