package agent

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
)

const (
	// defaultTimeout limits a check or reload command.
	defaultTimeout = 30 * time.Second
	// maxInput is the size limit of a template and of the configuration file.
	maxInput = 16 << 20
)

// Config lists the files that an agent maintains.
type Config struct {
	Debounce     Debounce
	Templates    []Template
	Certificates []Certificate
	// Consul is nil unless the agent serves the Consul API.
	Consul *Consul
}

// Debounce delays a render until nothing has changed for Min, but for at most Max.
type Debounce struct{ Min, Max time.Duration }

// DefaultDebounce combines the changes of one transaction without a noticeable delay.
var DefaultDebounce = Debounce{Min: 100 * time.Millisecond, Max: time.Second}

// Template describes one file.
type Template struct {
	// Source is the path of the template. If it is empty, Contents is the template.
	Source, Contents              string
	Destination                   string
	LeftDelimiter, RightDelimiter string
	// Mode is the permission of the file. If it is 0, an existing file keeps its mode.
	Mode          fs.FileMode
	Check, Reload Command
	// ReloadOnStart runs Reload when the agent starts, even if the file is unchanged.
	ReloadOnStart bool
}

// ParseTemplate parses SOURCE:DESTINATION[:COMMAND]. The command may contain colons.
func ParseTemplate(text string) (t Template, err error) {
	source, rest, _ := strings.Cut(text, ":")
	destination, command, _ := strings.Cut(rest, ":")
	if source == "" || destination == "" {
		return t, fault.Field("--template", "must be SOURCE:DESTINATION or SOURCE:DESTINATION:COMMAND").
			WithHint("use --config for a path that contains a colon")
	}
	t.Reload.Line = command
	if t.Source, err = config.Path(source); err == nil {
		t.Destination, err = config.Path(destination)
	}
	return t, err
}

// ParseDebounce parses MIN[:MAX].
func ParseDebounce(text string) (d Debounce, err error) {
	least, most, hasMax := strings.Cut(text, ":")
	if d.Min, err = time.ParseDuration(least); err == nil && hasMax {
		d.Max, err = time.ParseDuration(most)
	} else {
		d.Max = 4 * d.Min
	}
	if err != nil || d.Min < 0 || d.Max < d.Min {
		return d, fault.Field("--debounce", "%q is not MIN or MIN:MAX with MIN at most MAX, such as 2s:10s", text)
	}
	return d, nil
}

// validate rejects templates that would overwrite each other or a template.
func (c Config) validate() error {
	if len(c.Templates)+len(c.Certificates) == 0 {
		return fault.New(fault.Invalid, "there are no templates").WithHint("specify --template SOURCE:DESTINATION, --service with --cert-dir, or --config with a list of templates or certificates")
	}
	uses := map[string]string{}
	for _, t := range c.Templates {
		if t.Source != "" {
			uses[identity(t.Source)] = "a template"
		}
	}
	for _, t := range c.Templates {
		if t.Destination == "-" {
			return fault.New(fault.Invalid, "the destination must be a file, not -").WithHint("use --dry-run to print the output")
		}
		path := identity(t.Destination)
		if use := uses[path]; use != "" {
			return fault.New(fault.Invalid, "the destination %s is also %s", t.Destination, use)
		}
		uses[path] = "the destination of another template"
	}
	for _, certificate := range c.Certificates {
		if err := certificate.claim(uses); err != nil {
			return err
		}
	}
	return nil
}

// identity returns the same string for different paths of one file, as far as it can tell.
func identity(path string) string {
	if target, err := resolve(path); err == nil {
		path = target
	}
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// readInput reads a template or a configuration file.
func readInput(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fileError(err, "cannot read %s", path)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxInput+1))
	if err != nil {
		return nil, fileError(err, "cannot read %s", path)
	}
	if len(text) > maxInput {
		return nil, fault.New(fault.TooLarge, "%s is larger than %s", path, fault.Size(maxInput))
	}
	return text, nil
}

// ReadConfig reads a YAML or JSON file, and reports all its problems. Paths are relative to the
// directory of the file, in which commands also run.
func ReadConfig(path string) (Config, error) {
	c := Config{Debounce: DefaultDebounce}
	text, err := readInput(path)
	if err != nil {
		return c, err
	}
	documents, err := syntax.File(path, text)
	if err != nil {
		return c, err
	}
	if len(documents) != 1 || len(documents[0].Content) == 0 {
		return c, fault.New(fault.Invalid, "%s must contain exactly one document", path)
	}
	r := &configReader{path: path}
	if r.dir, err = filepath.Abs(filepath.Dir(path)); err != nil {
		return c, fileError(err, "cannot read %s", path)
	}
	r.mapping(documents[0].Content[0], "the file", fields{
		"debounce":     func(key string, n *yaml.Node) { c.Debounce = r.debounce(key, n) },
		"templates":    func(key string, n *yaml.Node) { c.Templates = readList(r, key, n, r.template) },
		"certificates": func(key string, n *yaml.Node) { c.Certificates = readList(r, key, n, r.certificate) },
		"consul":       func(key string, n *yaml.Node) { c.Consul = r.consul(key, n) },
	})
	if len(r.problems) > 0 {
		return c, fault.List(fault.Invalid, r.problems)
	}
	return c, nil
}

type configReader struct {
	path, dir string
	problems  []string
}

// A field reads the value of one key.
type (
	field  func(key string, value *yaml.Node)
	fields map[string]field
)

func (r *configReader) problem(n *yaml.Node, format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf("%s:%d: ", r.path, n.Line)+fmt.Sprintf(format, args...))
}

func (r *configReader) mapping(n *yaml.Node, what string, known fields) {
	if n.Kind != yaml.MappingNode {
		r.problem(n, "%s must be a mapping of keys to values", what)
		return
	}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0].Value
		if read := known[key]; read != nil {
			read(key, pair[1])
		} else {
			r.problem(pair[0], "unknown key %q; expected one of %s", key, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
}

// scalar returns a field that passes its text to set, which reports whether the text is valid.
func (r *configReader) scalar(expected string, set func(string) bool) field {
	return func(key string, n *yaml.Node) {
		if n.Kind != yaml.ScalarNode || n.Tag == "!!null" || n.Value == "" || !set(n.Value) {
			r.problem(n, "%s must be %s", key, expected)
		}
	}
}

func (r *configReader) text(to *string) field {
	return r.scalar("a string that is not empty", func(s string) bool { *to = s; return true })
}

func (r *configReader) boolean(to *bool) field {
	return r.scalar("true or false", func(s string) (ok bool) {
		*to, ok = syntax.Bool(s)
		return ok
	})
}

func (r *configReader) file(to *string) field {
	return r.scalar("a path", func(s string) bool {
		path, err := config.Path(s)
		if *to = path; !filepath.IsAbs(path) {
			*to = filepath.Join(r.dir, path)
		}
		return err == nil && s != "-"
	})
}

func (r *configReader) duration(to *time.Duration, least time.Duration) field {
	return r.scalar("a positive duration, such as 500ms or 30s", func(s string) bool {
		var err error
		*to, err = time.ParseDuration(s)
		return err == nil && *to >= least
	})
}

func (r *configReader) debounce(key string, n *yaml.Node) Debounce {
	d := Debounce{Min: -1, Max: -1}
	r.mapping(n, key, fields{"min": r.duration(&d.Min, 0), "max": r.duration(&d.Max, 0)})
	if d.Max < 0 {
		d.Max = 4 * d.Min
	}
	if n.Kind == yaml.MappingNode && (d.Min < 0 || d.Max < d.Min) {
		r.problem(n, "debounce requires a min that is at most max")
	}
	return d
}

// readList reads each item of a YAML sequence.
func readList[T any](r *configReader, key string, list *yaml.Node, read func(*yaml.Node) T) (all []T) {
	if list.Kind != yaml.SequenceNode {
		r.problem(list, "%s must be a list", key)
		return nil
	}
	for _, n := range list.Content {
		all = append(all, read(n))
	}
	return all
}

func (r *configReader) template(n *yaml.Node) Template {
	t, before := Template{Check: Command{Dir: r.dir}, Reload: Command{Dir: r.dir}}, len(r.problems)
	r.mapping(n, "a template", fields{
		"source": r.file(&t.Source), "contents": r.text(&t.Contents), "destination": r.file(&t.Destination),
		"left_delimiter": r.text(&t.LeftDelimiter), "right_delimiter": r.text(&t.RightDelimiter),
		"check": r.text(&t.Check.Line), "check_timeout": r.duration(&t.Check.Timeout, 1),
		"reload": r.text(&t.Reload.Line), "reload_timeout": r.duration(&t.Reload.Timeout, 1),
		"reload_on_start": r.boolean(&t.ReloadOnStart),
		"mode": r.scalar("an octal mode that lets the owner read, such as 0640", func(s string) bool {
			mode, err := strconv.ParseUint(strings.TrimPrefix(s, "0o"), 8, 9)
			t.Mode = fs.FileMode(mode)
			return err == nil && mode&0o400 != 0
		}),
	})
	switch {
	case len(r.problems) > before:
	case (t.Source == "") == (t.Contents == ""):
		r.problem(n, "a template requires either source or contents")
	case t.Destination == "":
		r.problem(n, "a template requires a destination")
	case t.Check.Line == "" && t.Check.Timeout != 0:
		r.problem(n, "check_timeout requires check")
	case t.Reload.Line == "" && t.Reload.Timeout != 0:
		r.problem(n, "reload_timeout requires reload")
	case t.Reload.Line == "" && t.ReloadOnStart:
		r.problem(n, "reload_on_start requires reload")
	}
	return t
}
