package testotlp

import (
	"encoding/hex"
	"fmt"
	"slices"
)

// Lines describes each metric, log record and span that a collector has received in one line.
func (c *Collector) Lines() (lines []string) {
	got := c.Received()
	source := func(resource map[string]string) string {
		return resource["service.name"] + "/" + resource["supercluster.node"]
	}
	names := map[string]string{}
	for _, s := range got.Spans {
		names[string(s.Data.GetSpanId())] = s.Data.GetName()
	}
	for _, s := range got.Spans {
		parent, known := names[string(s.Data.GetParentSpanId())]
		if !known {
			parent = hex.EncodeToString(s.Data.GetParentSpanId())
		}
		lines = append(lines, fmt.Sprintf("span %x %s %s under %s %s %s",
			s.Data.GetTraceId(), source(s.Resource), s.Data.GetName(), parent,
			Strings(s.Data.GetAttributes())["supercluster.proxy"], s.Data.GetStatus().GetMessage()))
	}
	for _, r := range got.Logs {
		lines = append(lines, fmt.Sprintf("log %x %s %s", r.Data.GetTraceId(), source(r.Resource), r.Data.GetBody().GetStringValue()))
	}
	for _, m := range got.Metrics {
		lines = append(lines, fmt.Sprintf("metric %s %s", source(m.Resource), m.Data.GetName()))
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
