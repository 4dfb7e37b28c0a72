package auditing

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// printer prints pages as one table, array or stream, without holding them in memory.
type printer struct {
	app *cli.App
	// stream prints separate JSON or YAML documents instead of a list.
	stream bool
	count  int
	// widths are those of the table's columns so far.
	widths []int
}

func (p *printer) print(entries []*pb.AuditEntry) error {
	if len(entries) == 0 {
		return nil
	}
	var out bytes.Buffer
	if p.app.Flags.Output == cli.OutputTable {
		p.writeRows(&out, entries)
	} else if err := p.writeDocuments(&out, entries); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot print the response")
	}
	p.count += len(entries)
	_, err := p.app.Out.Write(out.Bytes())
	return cli.WriteError(err)
}

func (p *printer) isJSON() bool { return p.app.Flags.Output == "json" }

func (p *printer) writeDocuments(out *bytes.Buffer, entries []*pb.AuditEntry) error {
	for i, e := range entries {
		data, err := cli.APIJSON(e)
		if err != nil {
			return err
		}
		switch data = fault.VisibleJSON(data); {
		case p.isJSON() && p.stream:
			err = json.Compact(out, data)
			out.WriteByte('\n')
		case p.isJSON() && p.count+i == 0:
			out.WriteString("[\n  ")
			err = json.Indent(out, data, "  ", "  ")
		case p.isJSON():
			out.WriteString(",\n  ")
			err = json.Indent(out, data, "  ", "  ")
		case p.stream:
			data, err = p.app.DocumentText(data)
			out.WriteString("---\n" + string(data))
		default: // consecutive YAML lists form one list
			data, err = p.app.DocumentText(fmt.Appendf(nil, "[%s]", data))
			out.Write(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// close ends the list.
func (p *printer) close() error {
	switch {
	case p.count == 0:
		return cli.PrintList(p.app, []*pb.AuditEntry(nil), func(t *cli.Table) { t.Note("no audit entries match") })
	case p.isJSON():
		return p.app.PrintText([]byte("\n]\n"))
	}
	return nil
}

// maxAligned is the width beyond which a cell does not widen its column.
const maxAligned = 48

func (p *printer) writeRows(out *bytes.Buffer, entries []*pb.AuditEntry) {
	var rows [][]string
	if p.count == 0 {
		rows = append(rows, []string{"TIME", "NODE", "ACTOR", "FROM", "VERB", "KIND", "SCOPE", "NAME", "RESULT"})
		p.widths = make([]int, len(rows[0]))
	}
	for _, e := range entries {
		rows = append(rows, cells(e))
	}
	for _, row := range rows {
		for i := range row {
			row[i] = fault.Visible(cli.OrDash(row[i]))
			p.widths[i] = max(p.widths[i], min(utf8.RuneCountInString(row[i]), maxAligned))
		}
	}
	for _, row := range rows {
		last := len(row) - 1
		for i, cell := range row[:last] {
			out.WriteString(cell + strings.Repeat(" ", max(0, p.widths[i]-utf8.RuneCountInString(cell))+2))
		}
		out.WriteString(row[last] + "\n")
	}
}

func cells(e *pb.AuditEntry) []string {
	from := cmp.Or(e.GetClient(), e.GetProtocol())
	if client, err := netip.ParseAddrPort(from); err == nil {
		from = client.Addr().String()
	} else if e.GetOrigin() != "" {
		from = "region " + e.GetOrigin()
	}
	scope := e.GetTenant()
	if e.GetNamespace() != "" {
		scope += "/" + e.GetNamespace()
	}
	name := strings.Join(e.GetNames(), ",")
	if name == "" || e.GetVerb() == "admin" {
		name = strings.TrimSpace(name + " (" + e.GetMethod() + ")")
	}
	return []string{
		e.GetTime().AsTime().Local().Format(time.DateTime), e.GetNode(), e.GetActor(), from,
		e.GetVerb(), e.GetKind(), scope, name, result(e),
	}
}

func result(e *pb.AuditEntry) string {
	text := e.GetDecision()
	switch outcome := e.GetOutcome(); {
	case e.GetDropped() > 0:
		return fmt.Sprintf("%s: %s not recorded individually", text, cli.CountText(e.GetDropped(), "call"))
	case e.GetRevision() > 0:
		text += fmt.Sprintf(", revision %d", e.GetRevision())
	case text == "allowed" && outcome != "ok" && outcome != "started" && outcome != "":
		text = "failed, " + outcome
	case outcome != "ok" && outcome != text:
		text += ", " + outcome
	}
	if e.GetHome() != "" {
		text += " of " + e.GetHome()
	}
	if e.GetReason() != "" {
		text += ": " + e.GetReason()
	}
	return text
}
