package doctor

import (
	"fmt"
	"slices"
)

// Result is the outcome of a check.
type Result string

// A failure harms the region now or prevents a start; a warning is a risk.
const (
	OK      Result = "ok"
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

// check collects the findings under one name.
type check struct {
	name  string
	found []Finding
}

func (c *check) add(result Result, advice, format string, args ...any) {
	f := Finding{c.name, result, fmt.Sprintf(format, args...), advice}
	if !slices.Contains(c.found, f) { // several nodes may report the same fact
		c.found = append(c.found, f)
	}
}

// pass records success unless something else was found.
func (c *check) pass(format string, args ...any) {
	if len(c.found) == 0 {
		c.add(OK, "", format, args...)
	}
}

func run(name string, judge func(*check)) []Finding {
	c := check{name: name}
	judge(&c)
	return c.found
}

func gibibytes(bytes float64) string { return fmt.Sprintf("%.1f GiB", bytes/(1<<30)) }
