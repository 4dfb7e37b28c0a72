package conversion

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Position is a line of a source file.
type Position struct {
	File string `json:"file"`
	Line int    `json:"line"`
}

// String returns the position as FILE:LINE.
func (p Position) String() string { return p.File + ":" + strconv.Itoa(p.Line) }

// Verdict says what became of a directive.
type Verdict string

// The verdicts, from the best to the worst.
const (
	// NotNeeded means that the gateway needs no equivalent. The note says why.
	NotNeeded Verdict = "not_needed"
	// Converted means that the gateway behaves in the same way.
	Converted Verdict = "converted"
	// Different means that the directive is converted with a difference. The note says which one.
	Different Verdict = "converted_with_difference"
	// Manual means that the directive is not converted. The note says what to do.
	Manual Verdict = "manual"
)

var verdicts = []Verdict{NotNeeded, Converted, Different, Manual}

// Directive is one directive of the source and its verdict. A directive that several blocks inherit
// can be judged several times: it keeps the worst verdict, and the distinct notes of that verdict.
type Directive struct {
	Position
	// Text is the directive as it is written, without its block. Secrets must be removed from it.
	Text    string   `json:"directive"`
	Verdict Verdict  `json:"verdict"`
	Notes   []string `json:"notes,omitempty"`
	// NeedsFile is set if the verdict is Manual only because a file is absent.
	NeedsFile bool `json:"needs_file,omitempty"`

	// differences has the Difference of the notes that have one.
	differences map[string]Difference
	// causes has, for each note, the errors among the arguments of its format.
	causes []error
}

// Difference identifies a difference in behaviour for code that treats it specially.
type Difference int

// The differences that have an identity.
const (
	// OwnServerHeader means that responses have the gateway's header `server`.
	OwnServerHeader Difference = iota + 1
	// OwnForwardedProto means that X-Forwarded-Proto is the scheme of the connection, unless a trusted peer has sent it.
	OwnForwardedProto
)

// Note returns the notes as one text. Sentences are separated by a space, and phrases by a semicolon.
func (d *Directive) Note() string {
	var b strings.Builder
	for i, note := range d.Notes {
		if i > 0 && strings.HasSuffix(d.Notes[i-1], ".") {
			b.WriteString(" ")
		} else if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(note)
	}
	return b.String()
}

// maxNotes bounds the notes of a directive that thousands of blocks inherit.
const maxNotes = 8

// Converted records that the gateway behaves in the same way.
func (d *Directive) Converted() { d.judge(Converted, "") }

// NotNeeded records why the gateway needs no equivalent.
func (d *Directive) NotNeeded(why string, args ...any) { d.judgef(NotNeeded, why, args...) }

// Differs records how the gateway behaves differently.
func (d *Directive) Differs(how string, args ...any) { d.judgef(Different, how, args...) }

// DiffersBy is Differs for a difference that has an identity.
func (d *Directive) DiffersBy(which Difference, how string) {
	if d.differences == nil {
		d.differences = map[string]Difference{}
	}
	d.differences[how] = which
	d.judge(Different, how)
}

// DifferenceOf returns the identity of one of the notes, or 0.
func (d *Directive) DifferenceOf(note string) Difference { return d.differences[note] }

// Causes returns, for each note that a verdict has added, the errors that it reports, or nil.
func (d *Directive) Causes() []error { return d.causes }

// Manual records what the user has to do.
func (d *Directive) Manual(what string, args ...any) {
	d.NeedsFile = false
	d.judgef(Manual, what, args...)
}

// Meanwhile records what happens until the manual step of a directive is done. That is no further step.
func (d *Directive) Meanwhile(what string, args ...any) { d.judgef(Manual, what, args...) }

const needsFile = "needs a file"

// Words returns the verdict as it is shown to people.
func (d *Directive) Words() string {
	if d.NeedsFile {
		return needsFile
	}
	return d.Verdict.Words()
}

func (d *Directive) judgef(v Verdict, format string, args ...any) {
	var causes []error
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			causes = append(causes, err)
		}
	}
	d.judge(v, fmt.Sprintf(format, args...), causes...)
}

func (d *Directive) judge(v Verdict, note string, causes ...error) {
	switch now, next := slices.Index(verdicts, d.Verdict), slices.Index(verdicts, v); {
	case next < now:
		return
	case next > now:
		d.Verdict, d.Notes, d.causes = v, nil, nil
	}
	if note != "" && len(d.Notes) < maxNotes && !slices.Contains(d.Notes, note) {
		d.Notes, d.causes = append(d.Notes, note), append(d.causes, errors.Join(causes...))
	}
}
