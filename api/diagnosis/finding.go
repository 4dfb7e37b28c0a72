package diagnosis

import (
	"fmt"
	"slices"
)

// Result is the outcome of a check.
type Result string

// A failure harms the region or prevents a start, and a warning is a risk. Info replaces a warning
// about something that is expected in `supercluster dev`; only a server reports it.
const (
	OK      Result = "ok"
	Info    Result = "info"
	Warning Result = "warning"
	Failed  Result = "failed"
	Skipped Result = "skipped"
)

// Finding is one line of a report.
type Finding struct {
	Check  string `json:"check"`
	Result Result `json:"result"`
	Detail string `json:"detail"`
	// Advice says what to do; it is empty when the check passed.
	Advice string `json:"advice,omitempty"`
}

// Check collects the findings under one name.
type Check struct {
	name  string
	found []Finding
}

// Add records a finding, unless the check already has it: several nodes may report the same fact.
func (c *Check) Add(result Result, advice, format string, args ...any) {
	f := Finding{c.name, result, fmt.Sprintf(format, args...), advice}
	if !slices.Contains(c.found, f) {
		c.found = append(c.found, f)
	}
}

// Pass records success unless something else was found.
func (c *Check) Pass(format string, args ...any) {
	if len(c.found) == 0 {
		c.Add(OK, "", format, args...)
	}
}

// Run returns the findings of one check.
func Run(name string, judge func(*Check)) []Finding {
	c := Check{name: name}
	judge(&c)
	return c.found
}

// Gibibytes formats a size for a finding.
func Gibibytes(bytes float64) string { return fmt.Sprintf("%.1f GiB", bytes/(1<<30)) }
