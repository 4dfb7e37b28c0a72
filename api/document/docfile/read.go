package docfile

import (
	"fmt"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	"supercluster/registry"
)

// Document is a document that is valid by itself.
type Document struct {
	registry.Item
	Warnings []string
	// Versions lists the documents for this record as they were written, if there are several. The last one counts.
	Versions []Document
	file     string
	line     int
	origin   string
}

// Generated reports whether the document is a service or an instance that stands for the `to` of a route.
func (d Document) Generated() bool { return d.origin != "" }

// Position returns the file and the line of the document.
func (d Document) Position() string { return fmt.Sprintf("%s:%d", d.file, d.line) }

// Describe prefixes a text with the position, kind and name of the document.
func (d Document) Describe(text string) string {
	return describe(d.file, d.line, d.Kind.Name()+" "+d.Name, d.origin, text)
}

// Options say how documents are completed.
type Options struct {
	document.Scope
	// Adjust can change a message of a file before it is validated.
	Adjust func(file string, m proto.Message)
}

// Read parses the contents of files as `apply` does, without a server. It returns one document for each record, in
// write order.
func Read(texts []Text, o Options, remark Remark) ([]Document, error) {
	parsed, err := Parse(texts, false, remark)
	if err != nil {
		return nil, err
	}
	all, err := o.prepare(parsed)
	if err != nil {
		return nil, err
	}
	versions := repetitions(all)
	if all, err = Distinct(all, remark); err != nil {
		return nil, err
	}
	if all, err = Expand(all); err != nil {
		return nil, err
	}
	docs := make([]Document, len(all))
	for i, x := range all {
		docs[i] = Document{x.Item(), x.Warnings, versions[x.Item().Ref], x.File, x.Line, x.generatedFrom()}
	}
	slices.SortStableFunc(docs, func(x, y Document) int { return registry.CompareDocuments(x.Kind, y.Kind) })
	return docs, nil
}

// anchor matches what may be a YAML anchor, to which later documents can refer.
var anchor = regexp.MustCompile(`(?:^|[\s,:?\[{])&`)

// ReadPart reads the documents of a part of a file, which starts on a line. It returns nil if one is invalid, or if
// the rest of the file could depend on them.
func ReadPart(file string, part []byte, line int, o Options) (docs []Document) {
	parsed, err := document.Parse(file, part)
	if err != nil || anchor.Match(part) {
		return nil
	}
	all, _ := o.prepare(parsed)
	all, _ = Expand(all)
	for _, x := range all {
		docs = append(docs, Document{Item: x.Item(), Warnings: x.Warnings, file: file, line: line + x.Line - 1, origin: x.generatedFrom()})
	}
	return docs
}

func (o Options) prepare(parsed []document.Document) ([]Entry, error) {
	for i := range parsed {
		parsed[i].Adjust = o.Adjust
	}
	return Prepare(parsed, o.Scope)
}

// repetitions returns copies of the documents of each record that has several.
func repetitions(all []Entry) map[registry.Ref][]Document {
	count, versions := map[registry.Ref]int{}, map[registry.Ref][]Document{}
	for _, x := range all {
		count[x.Item().Ref]++
	}
	for _, x := range all {
		if item := x.Item(); count[item.Ref] > 1 {
			item.Message = proto.Clone(item.Message)
			versions[item.Ref] = append(versions[item.Ref], Document{Item: item, file: x.File, line: x.Line})
		}
	}
	return versions
}
