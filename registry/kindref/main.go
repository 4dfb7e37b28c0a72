// Command kindref generates the reference page of each kind, the JSON Schema of `supercluster
// apply` documents, and the definitions of the Kubernetes resources. Its inputs are the comments and
// validation rules in the proto files, and one example file per kind. tools/generate.sh runs it.
//
// The comment of a field is a description followed by optional closing sentences. Each of them
// starts a line, and they appear in this order:
//
//	Required.
//	Output only.
//	Default: `15s`.
//	Limit: 1s to 24h.
//
// The command fails if a kind has no example, if a field or enum value has no comment, or if a
// comment contradicts a validation rule.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	descriptors := flag.String("descriptors", "", "FileDescriptorSet of api/proto, with source info")
	examples := flag.String("examples", "", "directory with one KIND.yaml per kind")
	out := flag.String("out", "", "directory that receives kinds/*.md and apply.schema.json")
	definitions := flag.String("definitions", "", "directory that receives the CustomResourceDefinitions")
	flag.Parse()
	if err := run(*descriptors, *examples, *out, *definitions); err != nil {
		fmt.Fprintln(os.Stderr, "kindref:", err)
		os.Exit(1)
	}
}

func run(descriptors, examples, out, definitions string) error {
	kinds, err := loadKinds(descriptors, examples)
	if err != nil {
		return err
	}
	if err := writeDefinitions(kinds, definitions); err != nil {
		return err
	}
	schema, err := applySchema(kinds)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(out, "kinds"), 0o755); err != nil {
		return err
	}
	for _, k := range kinds {
		if err := os.WriteFile(filepath.Join(out, "kinds", k.name+".md"), kindPage(k), 0o644); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(out, "kinds", "README.md"), indexPage(kinds), 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "apply.schema.json"), schema, 0o644)
}
