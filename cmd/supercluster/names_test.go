package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// said is a command line in a text: between backquotes, or on a line of an example that begins with it.
var said = regexp.MustCompile("`supercluster ([^`\n]+)`|(?m:^(?:\\$ )?supercluster ([^\n|>&;#]+))")

// saidInDocs matches the further forms that documents use: a span of code, which can omit the name of
// the program, and a line that is indented or has a region as its prompt.
var saidInDocs = regexp.MustCompile("`([^`\n]+)`|(?m:^(?: +| *\\w+\\$ )supercluster ([^\n|>&;#]+))")

// wrongInDocs returns the problems of the commands that saidInDocs finds. A span counts as a command
// if it starts with the name of a group of commands.
func wrongInDocs(root *cobra.Command, text string) (problems []string) {
	for _, m := range saidInDocs.FindAllStringSubmatch(text, -1) {
		line, _, _ := strings.Cut(m[1]+m[2], " | ")
		first, _, _ := strings.Cut(line, " ")
		if group := childNamed(root, first); m[1] != "" && (group == nil || !group.HasSubCommands()) {
			continue
		}
		if problem := unknownName(root, shellWord.FindAllString(line, -1)); problem != "" {
			problems = append(problems, m[0]+": "+problem)
		}
	}
	return problems
}

func TestNames_ShortAndIndentedCommands(t *testing.T) {
	root := tree()
	for path, text := range texts(t) {
		if !strings.HasPrefix(path, "docs/") || strings.HasPrefix(path, "docs/adr/") {
			continue
		}
		for _, problem := range wrongInDocs(root, text) {
			t.Errorf("%s: %s", path, problem)
		}
	}
	for _, wrong := range []string{"`federation channel show` shows", "   supercluster federation stauts", "dc1$ supercluster status --al"} {
		if len(wrongInDocs(root, wrong)) != 1 {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

// shellWord matches one argument. What is in single quotes is not a flag of the command.
var shellWord = regexp.MustCompile(`'[^']*'|\S+`)

// signedStringPages quote the inputs of signatures and HMACs, which start with "supercluster" but
// are not command lines.
var signedStringPages = []string{"docs/internals/storage-formats.md", "docs/internals/wire-formats.md"}

// texts are the documents and the sources, without tests and what is generated.
func texts(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			if path == "api/gen" || path == "bin" || err == nil && e.Name() == "node_modules" || path == "client/rust/target" || path != "." && strings.HasPrefix(path, ".") {
				return fs.SkipDir
			}
			return err
		}
		if ext := filepath.Ext(path); ext != ".md" && ext != ".go" || strings.HasSuffix(path, "_test.go") || slices.Contains(signedStringPages, path) {
			return nil
		}
		text, err := fs.ReadFile(root, path)
		all[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// unknownName tells which word of a command line is no command and no flag. What stands in capitals, and a choice such
// as status|links, is for people; after the command itself only flags are judged.
func unknownName(c *cobra.Command, words []string) string {
	at := 0
	for ; at < len(words); at++ {
		if strings.HasPrefix(words[at], "-") && c.Name() != "dev" && c.Name() != "server" {
			if problem := unknownFlag(c, words[at]); problem != "" && !c.HasParent() {
				return problem
			}
			scope := slices.Contains([]string{"-t", "--tenant", "--token-file"}, words[at])
			if own := c.Flags().Lookup(strings.TrimPrefix(words[at], "--")); own != nil && own.NoOptDefVal == "" {
				scope = true // a command such as `agent` has both subcommands and flags with values
			}
			if (scope || !c.HasParent()) && !strings.Contains(words[at], "=") {
				at++ // its value
			}
			continue
		}
		next := childNamed(c, strings.TrimRight(words[at], ".,:)"))
		if next == nil {
			break
		}
		c = next
	}
	if at < len(words) && !strings.HasPrefix(words[at], "-") && c.HasSubCommands() && c.Name() != "dev" && isName(words[at]) {
		return "there is no command " + words[at]
	}
	for _, word := range words {
		if word == "--" { // only arguments follow
			break
		}
		if problem := unknownFlag(c, word); problem != "" {
			return problem
		}
	}
	return ""
}

// isName reports whether a word can be meant as a command.
func isName(word string) bool {
	return strings.Trim(word, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

func childNamed(c *cobra.Command, name string) *cobra.Command {
	i := slices.IndexFunc(c.Commands(), func(child *cobra.Command) bool { return child.Name() == name || child.HasAlias(name) })
	if i < 0 {
		return nil
	}
	return c.Commands()[i]
}

func unknownFlag(c *cobra.Command, word string) string {
	c.InitDefaultHelpFlag()
	name := strings.TrimRight(word, ".,:)]")
	var flag *pflag.Flag
	switch {
	case name == "-" || name == "--" || !strings.HasPrefix(name, "-"):
		return ""
	case strings.HasPrefix(name, "--"):
		name, _, _ = strings.Cut(name[2:], "=")
		flag = c.Flag(name)
	default:
		if flag = c.Flags().ShorthandLookup(name[1:2]); flag == nil {
			flag = c.InheritedFlags().ShorthandLookup(name[1:2])
		}
	}
	if flag == nil {
		return c.CommandPath() + " has no flag " + word
	}
	return ""
}
