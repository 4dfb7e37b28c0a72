package cli

import (
	"io"
	"strings"
	"unicode/utf8"

	"supercluster/internal/base/fault"
)

// Table is text in aligned columns.
type Table struct {
	// Title is printed above the rows.
	Title  string
	Header []string
	Rows   [][]string
	// Notes are printed below the rows.
	Notes []string
}

// Add appends a row.
func (t *Table) Add(cells ...string) { t.Rows = append(t.Rows, cells) }

// Note appends a line below the rows.
func (t *Table) Note(format string, args ...any) {
	t.Notes = append(t.Notes, lines(format, args...))
}

func (t *Table) write(w io.Writer, color bool) error {
	var rows [][]string
	if len(t.Header) > 0 {
		rows = append(rows, t.Header)
	}
	for _, row := range t.Rows {
		shown := make([]string, 0, len(row))
		for _, cell := range row {
			shown = append(shown, fault.Visible(cell))
		}
		rows = append(rows, shown)
	}
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	if t.Title != "" {
		b.WriteString(fault.Visible(t.Title) + "\n\n")
	}
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			line.WriteString(paint(cell, color))
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+2))
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " "))
		b.WriteByte('\n')
	}
	for _, n := range t.Notes {
		b.WriteString(VisibleLines(n))
		b.WriteByte('\n')
	}
	_, err := io.WriteString(w, b.String())
	return WriteError(err)
}

// paint colours the words that say how something is.
func paint(cell string, color bool) string {
	if !color {
		return cell
	}
	switch cell {
	case "passing", "alive", "ACK", "up", "equal":
		return "\x1b[32m" + cell + "\x1b[0m"
	case "warning", "draining", "pending", "connecting", "suspect":
		return "\x1b[33m" + cell + "\x1b[0m"
	case "critical", "dead", "NACK", "stalled", "refused", "differs", "away":
		return "\x1b[31m" + cell + "\x1b[0m"
	}
	return cell
}

// WriteTable prints a table on the standard output, regardless of --output.
func (a *App) WriteTable(t *Table) error { return t.write(a.Out, a.colour) }
