package document

import (
	"fmt"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// maxDocuments bounds the documents of one file.
const maxDocuments = 10_000

// Document is one document of a file.
type Document struct {
	// File names the file in errors.
	File string
	// Adjust, if set, can change the message of Prepare before it is validated.
	Adjust func(file string, m proto.Message)
	node   *yaml.Node // a mapping
	// generated is set while a document is read that the API printed, with all its empty fields.
	generated bool
	// stray is a key that stood beside the resource in the output of a command, and that no command prints there.
	stray *yaml.Node
}

// Parse splits a file into its documents, and omits empty ones. It does not limit aliases, so the
// file must be the user's own.
func Parse(file string, data []byte) ([]Document, error) {
	nodes, err := syntax.File(file, data)
	if err != nil {
		return nil, err
	}
	return split(file, nodes)
}

func split(file string, nodes []*yaml.Node) ([]Document, error) {
	var all []Document
	for _, n := range nodes {
		if len(n.Content) == 0 || n.Content[0].Tag == "!!null" {
			continue
		}
		parts := []*yaml.Node{n.Content[0]}
		if parts[0].Kind == yaml.SequenceNode { // as lists are printed
			parts = parts[0].Content
		}
		for _, part := range parts {
			d := Document{File: file, node: part}
			if part.Kind != yaml.MappingNode {
				return nil, d.fail(part, "a document must be a mapping of keys to values")
			}
			if all = append(all, d); len(all) > maxDocuments {
				return nil, fault.New(fault.TooLarge, "%s contains more than %d documents", file, maxDocuments)
			}
		}
	}
	return all, nil
}

// positionError is an Invalid error that keeps its position apart from its text, for editors.
type positionError struct {
	cause *fault.Error // starts with the file and the line
	at    *yaml.Node
	text  string
}

func (e *positionError) Error() string { return e.cause.Error() }

func (e *positionError) Unwrap() error { return e.cause }

func (d Document) fail(n *yaml.Node, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if odd := syntax.OddCharacter(n.Value); odd != "" {
		text += "; " + odd
	}
	return &positionError{fault.New(fault.Invalid, "%s:%d: %s", d.File, n.Line, text), n, text}
}

// take removes a key of the document and returns its value.
func (d Document) take(key string) (value string, at *yaml.Node) {
	c := d.node.Content
	for i := 0; i+1 < len(c); i += 2 {
		if c[i].Value == key {
			value, at = c[i+1].Value, c[i]
			d.node.Content = append(append([]*yaml.Node{}, c[:i]...), c[i+2:]...)
			return value, at
		}
	}
	return "", d.node
}
