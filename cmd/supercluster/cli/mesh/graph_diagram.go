package mesh

import (
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// diagrams are the values of --format. Both draw calls that are not encrypted with a dashed line.
var diagrams = map[string]func([]*pb.GraphEdge) string{"dot": dotDiagram, "mermaid": mermaidDiagram}

// failingPercent is the share of errors from which an edge is red, as in the web UI.
const failingPercent = 5

func edgeLabel(e *pb.GraphEdge) string {
	label := rateText(e.GetRate()) + "/s"
	if region := e.GetSourceRegion(); region != "" {
		label += " from " + region
	}
	if e.GetAllowed() > 0 {
		label += ", errors " + errorsText(e)
	}
	if p99 := e.GetResponses().GetP99(); p99 != nil {
		label += ", p99 " + latencyText(p99)
	}
	if n := e.GetDenied(); n > 0 {
		label += fmt.Sprintf(", %d denied", n)
	}
	if n := e.GetAudited(); n > 0 {
		label += fmt.Sprintf(", %d audited", n)
	}
	return label
}

func dotDiagram(edges []*pb.GraphEdge) string {
	var b strings.Builder
	b.WriteString("digraph mesh {\n  rankdir=LR;\n  node [shape=box];\n")
	for _, e := range edges {
		style := ""
		if !e.GetEncrypted() {
			style += ", style=dashed"
		}
		if e.GetDenied() > 0 || e.GetResponses().GetErrorPercent() >= failingPercent {
			style += ", color=red"
		}
		from, to := edgeEnds(e, edges)
		fmt.Fprintf(&b, "  %q -> %q [label=%q%s];\n", from, to, edgeLabel(e), style)
	}
	return b.String() + "}\n"
}

func mermaidDiagram(edges []*pb.GraphEdge) string {
	var b strings.Builder
	b.WriteString("flowchart LR\n")
	numbers := map[string]int{} // a name such as `end` cannot be the ID of a node
	node := func(name string) string {
		if numbers[name] == 0 {
			numbers[name] = len(numbers) + 1
		}
		return fmt.Sprintf("n%d[%q]", numbers[name], name)
	}
	for _, e := range edges {
		arrow := "-.->"
		if e.GetEncrypted() {
			arrow = "-->"
		}
		from, to := edgeEnds(e, edges)
		fmt.Fprintf(&b, "  %s %s|%q| %s\n", node(from), arrow, strings.ReplaceAll(edgeLabel(e), "<", "#lt;"), node(to))
	}
	return b.String()
}
