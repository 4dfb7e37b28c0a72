package nginx

import (
	"maps"
	"path"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

var (
	dumpMarker = lazy.Regexp(`(?m)^# configuration file (.+):\r?$\n?`)
	// dumpPreamble matches the comments and the messages of NGINX before the first file.
	dumpPreamble = lazy.Regexp(`^(?:\s|(?:#|nginx: |\d{4}/\d\d/\d\d ).*\n)*$`)
	mainBlock    = lazy.Regexp(`(?m)^[^#\n]*\b(?:events|http|stream)\s*\{`)
)

// A dump is the output of `nginx -T`: nginx.conf, followed by each file that it includes.
type dump struct {
	directory string // of nginx.conf
	files     map[string]string
	unread    map[string]bool
}

// split returns the text of nginx.conf if a text is a dump, and otherwise the text itself.
func (d *dump) split(text string) string {
	markers := dumpMarker().FindAllStringSubmatchIndex(text, -1)
	if len(markers) == 0 || !dumpPreamble().MatchString(text[:markers[0][0]]) {
		return text
	}
	markers = append(markers, []int{len(text)})
	name := func(i int) string { return path.Clean(text[markers[i][2]:markers[i][3]]) }
	content := func(i int) string { return text[markers[i][1]:markers[i+1][0]] }
	if !mainBlock().MatchString(content(0)) {
		return text // fragments that were cut from a dump
	}
	*d = dump{path.Dir(name(0)), map[string]string{}, map[string]bool{}}
	for i := 1; i < len(markers)-1; i++ {
		d.files[name(i)], d.unread[name(i)] = content(i), true
	}
	return strings.Repeat("\n", strings.Count(text[:markers[0][1]], "\n")) + content(0)
}

// find returns the files of the dump that a path or a glob refers to, in the order of NGINX.
func (d *dump) find(name string) (found []string) {
	if name = path.Clean(name); !path.IsAbs(name) {
		name = path.Join(d.directory, name)
	}
	if _, ok := d.files[name]; ok {
		return []string{name}
	}
	for file := range d.files {
		if ok, _ := path.Match(strings.ReplaceAll(name, "[!", "[^"), file); ok { // a malformed pattern matches nothing
			found = append(found, file)
		}
	}
	slices.Sort(found)
	return found
}

// checkComplete rejects files and servers whose place in the configuration is unknown, because they
// would lose the settings of the blocks around them.
func (d *dump) checkComplete(root *node) error {
	const hint = "import nginx.conf, or the unchanged output of `nginx -T`"
	if files := slices.Sorted(maps.Keys(d.unread)); len(files) > 0 {
		return conversion.Invalid(conversion.Position{File: files[0], Line: 1}, "no directive includes this file").WithHint(hint)
	}
	for _, name := range []string{"server", "location"} {
		if n := root.own(name); n != nil && root.own("http") != nil {
			return conversion.Invalid(n.Position, "%q is outside the http block", name).WithHint(hint)
		}
	}
	return nil
}
