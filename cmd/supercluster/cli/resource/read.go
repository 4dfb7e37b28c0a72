package resource

import (
	"fmt"
	"slices"

	"supercluster/api/document"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry"
)

// Document is a document that is valid by itself.
type Document struct {
	registry.Item
	Warnings []string
	file     string
	line     int
}

// Describe prefixes a text with the position, kind and name of the document.
func (d Document) Describe(text string) string {
	return fmt.Sprintf("%s:%d: %s %s: %s", d.file, d.line, d.Kind.Name(), d.Name, text)
}

// Read reads files and directories as `apply` does, without a server. It returns one document for each record, in
// write order.
func Read(a *cli.App, paths []string, scope document.Scope) ([]Document, error) {
	parsed, err := readDocuments(a, paths, false)
	if err != nil {
		return nil, err
	}
	all, err := prepare(&cli.Client{Tenant: scope.Tenant, Namespace: scope.Namespace}, parsed)
	if err != nil {
		return nil, err
	}
	if all, err = (&applyRun{a: a}).distinct(all); err != nil {
		return nil, err
	}
	docs := make([]Document, len(all))
	for i, x := range all {
		docs[i] = Document{x.item(), x.warnings, x.file, x.line}
	}
	slices.SortStableFunc(docs, func(x, y Document) int { return registry.CompareDocuments(x.Kind, y.Kind) })
	return docs, nil
}
