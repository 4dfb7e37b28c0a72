// Package files reads the configuration files of a Consul agent, in JSON and HCL: service and check
// definitions, and the settings that also apply to this agent.
//
// Invariants:
//
//	I1 every key is used, reported in Config.Warnings, or an error
//	I2 every problem names its file and line, and none contains a token
//
// The functions keep no state and are safe for concurrent use.
package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/hcltree"
	"supercluster/internal/base/syntax"
)

const (
	maxFile     = 4 << 20
	maxProblems = 50
)

// Config is the content of all files.
type Config struct {
	Settings
	Services []Service
	Checks   []Check
	Tokens   []Token
	Watches  []Watch
	// Warnings describe the files and settings that have no effect.
	Warnings []string
	// templates has the file, line and key of each address template.
	templates map[string]string
}

// Service is a service definition. Source is its file and line.
type Service struct {
	Source     string
	Definition *wire.ServiceDefinition
}

// Check is a check definition outside of a service. Source is its file and line.
type Check struct {
	Source     string
	Definition *wire.CheckDefinition
}

// Token is a token in a definition, or in a setting if Setting is true. Source is its file and line.
type Token struct {
	Source, Secret string
	Setting        bool
}

// Read reads the paths, and then the directories. As in Consul, each can be a file or a directory, whose .json and .hcl
// files are read in lexical order. A later setting overrides an earlier one. The error lists the problems of all files.
func Read(paths, directories []string) (*Config, error) {
	r := &reader{config: &Config{}}
	var all []file
	for _, path := range paths {
		all = append(all, r.list(path, "")...)
	}
	for _, path := range directories {
		all = append(all, r.list(path, "the directory ")...)
	}
	last := map[string]int{}
	for i, f := range all {
		last[f.target] = i
	}
	for i, f := range all {
		if last[f.target] == i {
			r.read(f)
		}
	}
	if len(r.problems) > 0 {
		return nil, fault.List(fault.Invalid, r.problems)
	}
	return r.config, nil
}

type reader struct {
	config   *Config
	path     string
	problems []string
}

func (r *reader) source(n *yaml.Node) string { return fmt.Sprintf("%s:%d", r.path, n.Line) }

func (r *reader) problem(n *yaml.Node, format string, args ...any) {
	if len(r.problems) < maxProblems {
		r.problems = append(r.problems, r.source(n)+": "+fmt.Sprintf(format, args...))
	}
}

func (r *reader) warn(n *yaml.Node, format string, args ...any) {
	r.config.Warnings = append(r.config.Warnings, r.source(n)+": "+fmt.Sprintf(format, args...))
}

func (r *reader) token(n *yaml.Node, setting bool) {
	if n.Value != "" {
		r.config.Tokens = append(r.config.Tokens, Token{r.source(n), n.Value, setting})
	}
}

func isFormat(path, extension string) bool { return strings.EqualFold(filepath.Ext(path), extension) }

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return nil, fmt.Errorf("it is larger than %s", fault.Size(maxFile))
	}
	return text, err
}

// cause omits the path from an error.
func cause(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

func (r *reader) parse(path string, text []byte) {
	r.path = path
	text, err := syntax.Text(text)
	var roots []*yaml.Node
	switch trimmed := strings.TrimSpace(string(text)); {
	case err != nil, trimmed == "":
	case isFormat(path, ".json"), !isFormat(path, ".hcl") && trimmed[0] == '{':
		if roots, err = syntax.JSON(path, text); err != nil {
			r.problems = append(r.problems, err.Error())
			return
		}
	default:
		roots, err = hcltree.Parse(text)
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		r.problem(&yaml.Node{Line: e.Line}, "%s", e.Advice())
	}
	for _, root := range roots {
		if root.Kind == yaml.DocumentNode && len(root.Content) == 1 {
			root = root.Content[0]
		}
		r.pairs(root, "the file", r.topLevel)
	}
}

func (r *reader) topLevel(key, value *yaml.Node) {
	switch fold(key.Value) {
	case "service", "services":
		for _, n := range items(value) {
			s := Service{Source: r.source(n), Definition: &wire.ServiceDefinition{}}
			r.decode(n, key.Value, s.Definition)
			r.config.Services = append(r.config.Services, s)
		}
	case "check", "checks":
		for _, n := range items(value) {
			c := Check{Source: r.source(n), Definition: &wire.CheckDefinition{}}
			r.decode(n, key.Value, c.Definition)
			r.config.Checks = append(r.config.Checks, c)
		}
	case "watches":
		for _, n := range items(value) {
			r.watch(n)
		}
	default:
		r.setting(key, value)
	}
}
