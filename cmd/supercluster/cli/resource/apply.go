package resource

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	"supercluster/api/gen/applyschema"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// applied is one document of `apply`, ready to be sent.
type applied struct {
	kind     record.Kind
	document registry.Document
	name     string
	message  proto.Message
	file     string
	line     int
	// warnings are known before the write; diff is what --diff found.
	warnings []string
	diff     string
	// ownWarnings are the warnings that do not come from a server.
	ownWarnings []string
	// origin is set for a service or an instance that stands for the `to` of a route, such as "route shop: to[1]".
	origin string
	// accompanies is set for a service that has an origin because it supplies the settings for a `to`.
	accompanies bool
	// retired is set for an instance that is only written to take it out of service, and is then deleted.
	retired bool
	// onlyHere is set for a route with a backend that no other region has.
	onlyHere bool
	// survival has the fields of a namespace that change what it survives, or is nil.
	survival *pb.Namespace
}

func (x *applied) item() registry.Item { return registry.ItemOf(x.kind, x.message) }

// problem returns an error text that says which document it is about.
func (x *applied) problem(text string) string {
	return describe(x.file, x.line, x.kind.Name()+" "+x.name, x.origin, text)
}

// ApplyCommand returns the `apply` command.
func ApplyCommand(a *cli.App) *cobra.Command {
	kinds := registry.DocumentKinds(record.Kind.Name)
	cmd := &cobra.Command{
		Use: "apply -f FILE|DIR", Short: "Create or update resources of any kind from files",
		Long: `Create or update resources from files. A file contains one or more documents in YAML (separated by ---) or JSON.
Each document has a "kind:" and the fields of the API, with enum values in short form and config values as strings.
The output of -o json and -o yaml is accepted unchanged. A directory stands for the .yaml, .yml and .json files in it,
without hidden files and subdirectories.

The kinds are ` + kindLines(kinds) + `.

Every document is validated against the other documents and against the server before anything is written, also with
--dry-run. Tenants, namespaces, placements and backup schedules are written first. The remaining documents are written
in one transaction per home. If they do not fit in one transaction, policies are written before the routes that they
protect. A change of "survive" in a namespace comes last. A document can turn it on, but needs a flag to turn it off or
to change the members of the group.

A route with "to: [ADDRESS...]" also writes a service with its name, and an instance for each address. The instances of
addresses that it no longer lists are deleted.

--set records the documents as members of a set, which is identified by its name, --tenant and --namespace. With
--prune, members that the files no longer contain are deleted once all documents are written, routes before their
policies. Tenants, placements, secrets with values and namespaces that are not empty are kept. A file without documents
is an error, and so are documents in a directory that are not read. See docs/guides/pruning.md.

The fields of each kind are documented in docs/reference/kinds. --schema prints them as a JSON Schema for editors.`,
		Example: `  supercluster apply -f shop.yaml --dry-run --diff
  supercluster apply -f gateway/
  supercluster apply -f gateway/ --set gateway --prune --dry-run
  supercluster apply -f gateway/ --set gateway --prune
  printf 'kind: route\nname: shop\nhosts: [shop.example]\nservice: web\n' | supercluster apply -f -
  supercluster apply --schema > apply.schema.json`,
		Args: cli.Args(0, 0),
	}
	files := cmd.Flags().StringArrayP("file", "f", nil, "file or directory to apply, or - for standard input; can be repeated")
	dry := cmd.Flags().Bool("dry-run", false, "validate the documents and show what would be written, without writing")
	changes := cmd.Flags().Bool("diff", false, "show each document's changes before writing; with --dry-run, also show the affected proxies")
	atOnce := cmd.Flags().Bool("at-once", false, "apply policies to all proxies immediately, even if they specify a rollout")
	schema := cmd.Flags().Bool("schema", false, "print the JSON Schema of the documents and exit, without contacting a server")
	set := cmd.Flags().String("set", "", "record the documents as members of the set with this name")
	prune := cmd.Flags().Bool("prune", false, "delete the members of --set that the files no longer contain")
	allowed := addSurvivalFlags(cmd)
	message := cli.MessageFlag(cmd)
	cmd.Flag(cli.RequestIDFlag).Usage = "idempotency key, combined with the content: a repeat writes only what is missing or changed"
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *schema {
			return printApplySchema(a, cmd)
		}
		if err := checkSetFlags(cmd, *set, *prune); err != nil {
			return err
		}
		docs, err := readDocuments(a, *files, *prune)
		if err != nil {
			return err
		}
		return a.Connect(func(c *cli.Client) error {
			all, err := prepare(c, docs)
			if err != nil {
				return err
			}
			if err := checkScopeFlags(cmd, all, *set != ""); err != nil {
				return err
			}
			c.UseRequestID(cmd)
			c.AtOnce = *atOnce
			run := &applyRun{a: a, c: c, dry: *dry, diff: *changes, message: *message, prune: *prune, allowed: *allowed}
			if *set != "" {
				run.set = newApplySet(a, c, *set)
				run.message = run.set.tag(*message)
			}
			return run.apply(cmd.Context(), all)
		})
	}
	return cli.RegionWideFlag(cmd)
}

// printApplySchema implements `apply --schema`.
func printApplySchema(a *cli.App, cmd *cobra.Command) error {
	others := []string{"file", "dry-run", "diff", "at-once", "message", "set", "prune", "allow-member-change", "allow-survive-node"}
	if err := cli.RejectFlags(cmd, "cannot be used with --schema", others...); err != nil {
		return err
	}
	return a.PrintJSON([]byte(strings.TrimSpace(applyschema.JSON)))
}

// namedFiles is Files for the values of --file.
func namedFiles(files []string) ([]string, error) {
	if len(files) == 0 {
		return nil, fault.Field("--file", "is required").WithHint("use -f FILE, or -f - for standard input")
	}
	if slices.Contains(files, "") {
		return nil, fault.Field("--file", "is empty").WithHint("use -f FILE, or -f - for standard input")
	}
	return Files(files)
}

func readDocuments(a *cli.App, paths []string, prune bool) ([]document.Document, error) {
	texts, err := ReadTexts(a, paths)
	if err != nil {
		return nil, err
	}
	if prune {
		err = RequireAllRead(paths)
	} else {
		err = warnOfUnread(a, paths)
	}
	if err != nil {
		return nil, err
	}
	return parseTexts(a, texts, prune)
}

// parseTexts returns the documents of all files. With prune, each file must have one: an empty file is
// often the output of a generator that failed.
func parseTexts(a *cli.App, texts []Text, prune bool) (docs []document.Document, err error) {
	for _, text := range texts {
		file := text.Path
		more, err := document.Parse(file, text.Data)
		if err != nil {
			return nil, err
		}
		if len(more) == 0 && len(texts) > 1 && !prune {
			a.Remark("warning: %s contains no documents", file)
		}
		before := len(docs)
		for _, d := range more {
			docs = append(docs, d.Expand(func(line int, reason string) { a.Remark("%s:%d: %s", file, line, reason) })...)
		}
		if prune && len(docs) == before {
			return nil, fault.New(fault.Invalid, "%s contains no documents, and --prune rejects empty input", file).
				WithHint("remove the file if it is meant to be empty; use `supercluster delete` for the last members of a set")
		}
	}
	return docs, nil
}

// prepare turns documents into messages and checks them; nothing is written when one of them is wrong.
func prepare(c *cli.Client, docs []document.Document) ([]applied, error) {
	var all []applied
	var problems []string
	for _, d := range docs {
		x, err := prepareOne(c, d)
		if err != nil {
			problems = append(problems, errtext.Of(err))
			continue
		}
		all = append(all, x)
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "no documents to apply")
	}
	return all, nil
}

func prepareOne(c *cli.Client, d document.Document) (applied, error) {
	p, err := d.PrepareShort(scopeOf(c))
	if err != nil {
		return applied{}, err
	}
	return applied{
		kind: p.Kind, document: registry.KindOf(p.Kind).Document, name: p.Name, message: p.Message,
		file: d.File, line: p.Line, warnings: p.Warnings, ownWarnings: p.Warnings,
	}, nil
}
