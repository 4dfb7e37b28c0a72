package resource

import (
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	"supercluster/api/document/docfile"
	"supercluster/api/gen/applyschema"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/region/record"
	"supercluster/registry"
)

// applied is one document of `apply`, ready to be sent.
type applied struct {
	docfile.Entry
	// diff is what --diff found.
	diff string
	// ownWarnings are the warnings that do not come from a server.
	ownWarnings []string
	// reasons has the reason codes that the server has given for its warnings.
	reasons []*pb.WarningReason
	// retired is set for an instance that is only written to take it out of service, and is then deleted.
	retired bool
	// onlyHere is set for a route with a backend that no other region has.
	onlyHere bool
	// survival has the fields of a namespace that change what it survives, or is nil.
	survival *pb.Namespace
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
			all, err := docfile.Prepare(docs, scopeOf(c))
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

func readDocuments(a *cli.App, paths []string, prune bool) ([]document.Document, error) {
	texts, err := docfile.ReadTexts(paths, a.ReadFile)
	if err != nil {
		return nil, err
	}
	if prune {
		err = docfile.RequireAllRead(paths)
	} else {
		err = docfile.WarnOfUnread(paths, a.Remark)
	}
	if err != nil {
		return nil, err
	}
	return docfile.Parse(texts, prune, a.Remark)
}
