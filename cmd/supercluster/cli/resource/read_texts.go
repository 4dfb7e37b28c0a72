package resource

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry"
)

// Text is the content of a file.
type Text struct {
	Path string `json:"path"`
	Data []byte `json:"data"`
}

// Options say how documents are completed.
type Options struct {
	document.Scope
	// Adjust can change a message of a file before it is validated.
	Adjust func(file string, m proto.Message)
}

// ReadTexts reads files and directories as `apply` does.
func ReadTexts(a *cli.App, paths []string) (texts []Text, err error) {
	files, err := namedFiles(paths)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		data, err := a.ReadFile(file)
		if err != nil {
			return nil, err
		}
		texts = append(texts, Text{file, data})
	}
	return texts, nil
}

// Position returns the file and the line of the document.
func (d Document) Position() string { return fmt.Sprintf("%s:%d", d.file, d.line) }

func (o Options) prepare(parsed []document.Document) ([]applied, error) {
	for i := range parsed {
		parsed[i].Adjust = o.Adjust
	}
	return prepare(&cli.Client{Tenant: o.Tenant, Namespace: o.Namespace}, parsed)
}

// repetitions returns copies of the documents of each record that has several.
func repetitions(all []applied) map[registry.Ref][]Document {
	count, versions := map[registry.Ref]int{}, map[registry.Ref][]Document{}
	for _, x := range all {
		count[x.item().Ref]++
	}
	for _, x := range all {
		if item := x.item(); count[item.Ref] > 1 {
			item.Message = proto.Clone(item.Message)
			versions[item.Ref] = append(versions[item.Ref], Document{Item: item, file: x.file, line: x.line})
		}
	}
	return versions
}
