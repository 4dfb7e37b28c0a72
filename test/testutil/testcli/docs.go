package testcli

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"supercluster/internal/base/syntax"
	"supercluster/test/testutil/testio"
)

// Generated documentation, relative to a package that is two directories below the root.
const (
	KindReference   = "../../docs/reference/kinds"
	ApplySchemaFile = "../../docs/reference/apply.schema.json"
)

var applySchema = sync.OnceValues(func() (*jsonschema.Schema, error) {
	return jsonschema.NewCompiler().Compile(ApplySchemaFile)
})

// YAMLDocuments returns the documents of a YAML or JSON file as JSON values.
func YAMLDocuments(text string) (all []any, err error) {
	nodes, err := syntax.File("document", []byte(text))
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		var tree any
		if err := n.Decode(&tree); err != nil {
			return nil, err
		}
		encoded, err := json.Marshal(tree)
		if err != nil {
			return nil, err
		}
		if tree, err = jsonschema.UnmarshalJSON(bytes.NewReader(encoded)); err != nil {
			return nil, err
		}
		all = append(all, tree)
	}
	return all, nil
}

// ValidateDocuments validates every document of a file against the JSON Schema.
func ValidateDocuments(text string) error {
	schema, err := applySchema()
	if err != nil {
		return err
	}
	documents, err := YAMLDocuments(text)
	if err != nil {
		return err
	}
	for _, d := range documents {
		if err := schema.Validate(d); err != nil {
			return err
		}
	}
	return nil
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// PageCommands returns the shell blocks of a page of docs by their heading.
func PageCommands(t *testing.T, page string) map[string]string {
	text := testio.ReadFile(t, "../../docs/"+page)
	all := map[string]string{}
	for _, section := range regexp.MustCompile(`\n###? `).Split(string(text), -1) {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
			all[heading] += block[1]
		}
	}
	return all
}

// RevivedCredentials is the section of the page on backups whose commands TestVaultEngines_Restore runs.
const RevivedCredentials = "Vault and Consul clients after a restore"
