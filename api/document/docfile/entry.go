package docfile

import (
	"fmt"
	"regexp"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Entry is the message of a document, with its place in the files.
type Entry struct {
	Kind record.Kind
	// Name identifies the record in errors and warnings.
	Name     string
	Message  proto.Message
	File     string
	Line     int
	Warnings []string
	// Origin is set for a service or an instance that stands for the `to` of a route, such as "route shop: to[1]".
	Origin string
	// accompanies is set for a service that has an origin because it supplies the settings for a `to`.
	accompanies bool
}

// Item returns the message with the reference to its record.
func (x *Entry) Item() registry.Item { return registry.ItemOf(x.Kind, x.Message) }

// Problem returns an error text that says which document it is about.
func (x *Entry) Problem(text string) string {
	return describe(x.File, x.Line, x.Kind.Name()+" "+x.Name, x.Origin, text)
}

// Prepare converts documents to messages and validates each by itself. The error lists all invalid ones.
func Prepare(docs []document.Document, scope document.Scope) ([]Entry, error) {
	var all []Entry
	var problems []string
	for _, d := range docs {
		p, err := d.PrepareShort(scope)
		if err != nil {
			problems = append(problems, errtext.Of(err))
			continue
		}
		all = append(all, Entry{Kind: p.Kind, Name: p.Name, Message: p.Message, File: d.File, Line: p.Line, Warnings: p.Warnings})
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "no documents to apply")
	}
	return all, nil
}

// Distinct leaves one document for each record. In one file, two that differ are an error. A later
// file replaces the document of an earlier one, which is never written.
func Distinct(all []Entry, remark Remark) ([]Entry, error) {
	var kept []Entry
	var problems []string
	at := make(map[registry.Ref]int, len(all))
	for _, x := range all {
		ref := x.Item().Ref
		i, twice := at[ref]
		switch {
		case !twice:
			at[ref], kept = len(kept), append(kept, x)
		case proto.Equal(kept[i].Message, x.Message):
		case kept[i].File == x.File:
			problems = append(problems, x.Problem(fmt.Sprintf(
				"the document on line %d has the same kind and name: remove or rename one of them", kept[i].Line)))
		default:
			remark("warning: %s %s: %s:%d replaces %s:%d", x.Kind.Name(), x.Name, x.File, x.Line, kept[i].File, kept[i].Line)
			kept[i] = x
		}
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	return kept, nil
}

// generatedField matches the fields of a generated instance with which an error can start.
var generatedField = regexp.MustCompile(`^(?:address|port|(checks)[^ ]*): `)

// describe prefixes a text with the position and title of a document. A generated one is named by its origin.
func describe(file string, line int, title, origin, text string) string {
	if origin != "" {
		title = origin
		if m := generatedField.FindStringSubmatch(text); m != nil {
			text = text[len(m[0]):]
			if m[1] != "" {
				text = "check: " + text
			}
		}
	}
	return fmt.Sprintf("%s:%d: %s: %s", file, line, title, text)
}
