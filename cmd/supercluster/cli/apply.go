package cli

import (
	"fmt"
	"slices"
	"strings"

	"buf.build/go/protovalidate"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"

	"supercluster/api/refusal"
	"supercluster/internal/config"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// applied is one document of `apply`, ready to be sent.
type applied struct {
	kind     record.Kind
	document registry.Document
	name     string
	message  proto.Message
	at       document
	line     int
	// warnings are known before the write; diff is what --diff found.
	warnings []string
	diff     string
}

func (x *applied) item() registry.Item { return registry.ItemOf(x.kind, x.message) }

// problem returns an error text that says which document it is about.
func (x *applied) problem(text string) string {
	return fmt.Sprintf("%s:%d: %s %s: %s", x.at.file, x.line, x.kind.Name(), x.name, text)
}

func (a *App) applyCommand() *cobra.Command {
	kinds := registry.DocumentKinds(record.Kind.Name)
	plurals := registry.DocumentKinds(func(k record.Kind) string { return k.Row().Plural })
	cmd := &cobra.Command{
		Use: "apply -f FILE", Short: "Write what files describe: " + strings.Join(plurals, ", "),
		Long: `Write what files describe. A file holds one or more documents in YAML (separated by ---) or JSON. Each has
"kind:" (` + strings.Join(kinds[:len(kinds)-1], ", ") + " or " + kinds[len(kinds)-1] + `) and the fields of the API, with enum values in short and
config values as text. What -o json or yaml prints is taken as it is. Every document is checked against the others and against
the server before the first is written, with --dry-run too. Tenants, namespaces, placements and backup schedules are written
first; tenants and namespaces that exist are left as they are. The other documents with one home are written in one transaction.
If they do not fit, policies are written before the routes that they protect.`,
		Example: `  supercluster apply -f shop.yaml --dry-run --diff
  printf 'kind: route\nname: shop\nhosts: [shop.example]\nservice: web\n' | supercluster apply -f -`,
		Args: args(0, 0),
	}
	files := cmd.Flags().StringArrayP("file", "f", nil, "file, or - for the standard input; may be given several times")
	dry := cmd.Flags().Bool("dry-run", false, "check and show what would be written; write nothing")
	changes := cmd.Flags().Bool("diff", false, "show what each document changes, before it is written; with --dry-run also for which proxies")
	atOnce := cmd.Flags().Bool("at-once", false, "give policies to all proxies now, also those that ask for a rollout")
	message := messageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		docs, err := a.readDocuments(*files)
		if err != nil {
			return err
		}
		return a.connect(func(c *client) error {
			all, err := prepare(c, docs)
			if err != nil {
				return err
			}
			c.request, c.atOnce = idOf(cmd), *atOnce
			run := &applyRun{a: a, c: c, dry: *dry, diff: *changes, message: *message}
			return run.apply(cmd.Context(), all)
		})
	}
	return cmd
}

// readDocuments reads the documents of all files.
func (a *App) readDocuments(files []string) (docs []document, err error) {
	if len(files) == 0 {
		return nil, fault.Field("--file", "is missing").WithHint("-f names a file, or - for the standard input")
	}
	if slices.Contains(files, "") {
		return nil, fault.Field("--file", "is empty").WithHint("-f names a file, or - for the standard input")
	}
	for _, file := range files {
		data, err := a.read(file)
		if err != nil {
			return nil, err
		}
		more, err := parseDocuments(file, data)
		if err != nil {
			return nil, err
		}
		if len(more) == 0 && len(files) > 1 {
			a.remark("warning: %s has no document", file)
		}
		for _, d := range more {
			docs = append(docs, a.printed(d)...)
		}
	}
	return docs, nil
}

// prepare turns documents into messages and checks them; nothing is written when one of them is wrong.
func prepare(c *client, docs []document) ([]applied, error) {
	var all []applied
	var problems []string
	for _, d := range docs {
		x, err := prepareOne(c, d)
		if err != nil {
			problems = append(problems, errorText(err))
			continue
		}
		all = append(all, x)
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, problems)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "there is no document to apply")
	}
	return all, nil
}

func prepareOne(c *client, d document) (applied, error) {
	line := d.node.Line
	if err := d.scalars("kind"); err != nil {
		return applied{}, err
	}
	kind, at := d.take("kind")
	x := applied{kind: record.KindNamed(strings.ToLower(kind)), at: d, line: line}
	if x.document = registry.KindOf(x.kind).Document; x.document == nil {
		return x, unknownKind(d, kind, at)
	}
	x.message = x.document.New()
	if err := d.message(x.message); err != nil {
		return x, err
	}
	x.warnings = d.ignored(x.message)
	c.place(x.message)
	x.name = x.document.Name(x.message)
	if err := protovalidate.Validate(x.message); err != nil {
		var why []string
		for _, e := range refusal.Rules(x.message, err) {
			why = append(why, e.Text())
		}
		return x, fault.New(fault.Invalid, "%s", x.problem(strings.Join(why, "; ")))
	}
	if err := registry.CheckWrite(x.message); err != nil {
		return x, fault.New(fault.Invalid, "%s", x.problem(strings.TrimPrefix(errorText(err), x.kind.Name()+".")))
	}
	return x, nil
}

func unknownKind(d document, kind string, at *yaml.Node) error {
	known := registry.DocumentKinds(record.Kind.Name)
	if kind == "" {
		return d.fail(d.node, `"kind" is missing: one of %s`, strings.Join(known, ", "))
	}
	if near := config.Nearest(strings.ToLower(kind), known); near != "" {
		return d.fail(at, "unknown kind %q; did you mean %q?", kind, near)
	}
	return d.fail(at, "unknown kind %q; this version knows %s", kind, strings.Join(known, ", "))
}
