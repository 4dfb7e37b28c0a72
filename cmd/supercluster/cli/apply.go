package cli

import (
	"context"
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
}

func (a *App) applyCommand() *cobra.Command {
	kinds := registry.DocumentKinds(record.Kind.Name)
	plurals := registry.DocumentKinds(func(k record.Kind) string { return k.Row().Plural })
	cmd := &cobra.Command{
		Use: "apply -f FILE", Short: "Write what files describe: " + strings.Join(plurals, ", "),
		Long: `Write what files describe. A file holds one or more documents in YAML (separated by ---) or JSON. Each has
"kind:" (` + strings.Join(kinds[:len(kinds)-1], ", ") + " or " + kinds[len(kinds)-1] + `) and the fields of the API, with enum values in short and
config values as text. What -o json or yaml prints is taken as it is. Every document is checked before the first is written,
with --dry-run too; they are written in the order of their kinds, so that a tenant comes before what is in it. Tenants and
namespaces that exist are left as they are.`,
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
		if len(*files) == 0 {
			return fault.Field("--file", "is missing").WithHint("-f names a file, or - for the standard input")
		}
		var docs []document
		for _, file := range *files {
			data, err := a.read(file)
			if err != nil {
				return err
			}
			more, err := parseDocuments(file, data)
			if err != nil {
				return err
			}
			for _, d := range more {
				docs = append(docs, a.printed(d)...)
			}
		}
		return a.connect(func(c *client) error {
			all, err := prepare(c, docs)
			if err != nil {
				return err
			}
			if err := a.checkPlaces(cmd.Context(), c, all, *dry); err != nil {
				return err
			}
			if *changes {
				if err := a.showChanges(cmd.Context(), c, all); err != nil {
					return err
				}
				if *dry {
					a.showAffected(cmd.Context(), c, all)
				}
			}
			c.request, c.atOnce = idOf(cmd), *atOnce
			return a.apply(cmd.Context(), c, all, *dry, *message)
		})
	}
	return cmd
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
	kind, at := d.take("kind")
	x := applied{kind: record.KindNamed(strings.ToLower(kind)), at: d, line: line}
	if x.document = registry.KindOf(x.kind).Document; x.document == nil {
		return x, unknownKind(d, kind, at)
	}
	x.message = x.document.New()
	if err := d.message(x.message); err != nil {
		return x, err
	}
	c.place(x.message)
	x.name = x.document.Name(x.message)
	if err := protovalidate.Validate(x.message); err != nil {
		var why []string
		for _, e := range refusal.Rules(x.message, err) {
			why = append(why, e.Text())
		}
		return x, fault.New(fault.Invalid, "%s:%d: %s %s: %s", d.file, line, x.kind.Name(), x.name, strings.Join(why, "; "))
	}
	if err := registry.CheckWrite(x.message); err != nil {
		return x, fault.New(fault.Invalid, "%s:%d: %s %s: %s", d.file, line, x.kind.Name(), x.name, strings.TrimPrefix(errorText(err), x.kind.Name()+"."))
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

func (a *App) apply(ctx context.Context, c *client, all []applied, dry bool, message string) error {
	if dry {
		a.dryRun(ctx, c, all)
	}
	slices.SortStableFunc(all, func(x, y applied) int { return registry.CompareDocuments(x.kind, y.kind) })
	for done, x := range all {
		result, err := "would be written", error(nil)
		if !dry {
			result, err = a.applyOne(ctx, c, x, message)
		}
		if err != nil {
			return stopped(err, done, len(all), x)
		}
		a.say("%s %s %s", x.kind.Name(), x.name, result)
	}
	return nil
}

// stopped is an error that says how far apply came before it.
func stopped(err error, done, all int, x applied) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	hint := fmt.Sprintf("%s:%d, %s %s; %d of %d documents were written", x.at.file, x.line, x.kind.Name(), x.name, done, all)
	if e.Hint != "" {
		hint = e.Hint + "; " + hint
	}
	return e.WithHint("%s", hint)
}

func (a *App) applyOne(ctx context.Context, c *client, x applied, message string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.flags.timeout)
	defer cancel()
	options, err := c.writePart(ctx, message, x.message)
	if err != nil {
		return "", err
	}
	answer, err := c.put(ctx, x.document, x.message, options)
	if warned, ok := answer.(interface{ GetWarnings() []string }); ok {
		a.warn(x.kind.Name(), x.name, warned.GetWarnings())
	}
	if staged, ok := answer.(interface{ GetRollingOut() bool }); ok && staged.GetRollingOut() {
		return rollingOut(x.kind.Name(), x.name), nil
	}
	if fault.Is(err, fault.Exists) && x.kind.Numbered() {
		options.RequestId += "-about" // the creation has had its own
		result, err := c.applyAbout(ctx, x, options)
		return result, c.retryable(err)
	}
	return "written", c.retryable(err)
}
