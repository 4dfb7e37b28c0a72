package haproxy

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"supercluster/migrate/conversion"
)

// assumedVersion is the version of HAProxy for which conditional blocks are evaluated.
const assumedVersion = "3.2"

// block is an open `.if`.
type block struct {
	start conversion.Position
	// active is set while its lines count, taken once a branch was chosen, and last after `.else`.
	active, taken, last bool
}

func (r *reader) skipping() bool { return len(r.blocks) > 0 && !r.blocks[len(r.blocks)-1].active }

// conditional handles the directives of conditional blocks, and the lines that they exclude.
func (r *reader) conditional(l *line) (handled bool, err error) {
	keyword := l.word(0)
	switch keyword {
	case ".if":
		r.blocks = append(r.blocks, block{start: l.Position, taken: r.skipping()})
	case ".elif", ".else", ".endif":
		if len(r.blocks) == 0 || keyword != ".endif" && r.blocks[len(r.blocks)-1].last {
			return true, conversion.Invalid(l.Position, "%s does not belong to an open .if", keyword)
		}
	default:
		switch {
		case r.skipping():
			l.NotNeeded("A conditional block excludes the line.")
		case keyword == ".alert":
			l.Manual("HAProxy refuses to start with these variables. Set them with --env.")
		case keyword == ".diag" || keyword == ".notice" || keyword == ".warning":
			l.NotNeeded("It only prints a message when HAProxy starts.")
		default:
			return false, nil
		}
		return true, nil
	}
	l.Converted()
	b := &r.blocks[len(r.blocks)-1]
	switch {
	case keyword == ".endif":
		r.blocks = r.blocks[:len(r.blocks)-1]
	case keyword == ".else":
		b.active, b.last = !b.taken, true
	case b.taken:
		b.active = false
	default:
		e := expression{reader: r, line: l, rest: strings.Join(l.words[1:], " ")}
		b.active = strings.TrimSpace(e.rest) != "" && e.either()
		if b.taken = b.active; e.failed || strings.TrimSpace(e.rest) != "" {
			return true, conversion.Invalid(l.Position, "the condition of %s is not valid", keyword)
		}
		for _, name := range l.unset {
			l.Differs("Evaluated without the variable %s. If HAProxy has it, set it with --env.", name)
		}
	}
	return true, nil
}

// expression evaluates the condition of `.if`.
type expression struct {
	reader *reader
	line   *line
	rest   string
	depth  int
	failed bool
}

func (e *expression) accept(token string) (found bool) {
	e.rest, found = strings.CutPrefix(strings.TrimSpace(e.rest), token)
	return found
}

func (e *expression) either() bool {
	result := e.both()
	for e.accept("||") {
		result = e.both() || result
	}
	return result
}

func (e *expression) both() bool {
	result := e.operand()
	for e.accept("&&") {
		result = e.operand() && result
	}
	return result
}

func (e *expression) operand() bool {
	const maxDepth = 100
	if e.depth++; e.depth > maxDepth {
		e.failed = true
		return false
	}
	defer func() { e.depth-- }()
	if e.accept("!") {
		return !e.operand()
	}
	if e.accept("(") {
		result := e.either()
		e.failed = !e.accept(")") || e.failed
		return result
	}
	end := lengthBefore(e.rest, " ()&|")
	name, arguments := e.rest[:end], ""
	e.rest = e.rest[end:]
	if n, err := strconv.Atoi(name); err == nil {
		return n != 0
	}
	if e.accept("(") {
		var closed bool
		arguments, e.rest, closed = strings.Cut(e.rest, ")")
		e.failed = e.failed || !closed
	}
	return e.predicate(name, arguments)
}

func (e *expression) predicate(name, arguments string) bool {
	a, b, _ := strings.Cut(arguments, ",")
	switch name {
	case "defined":
		_, set := e.reader.env(a)
		if !set {
			e.line.unset = append(e.line.unset, a)
		}
		return set
	case "streq", "strneq":
		return (a == b) == (name == "streq")
	case "strstr":
		return strings.Contains(a, b)
	case "version_atleast", "version_before":
		e.line.Differs("Evaluated for HAProxy %s.", assumedVersion)
		return (slices.Compare(versionOf(assumedVersion), versionOf(a)) >= 0) == (name == "version_atleast")
	case "feature", "enabled", "openssl_version_atleast", "ssllib_name_startswith", "awslc_api_atleast", "openssl_version_before", "awslc_api_before":
		result := !strings.HasSuffix(name, "_before")
		e.line.Differs("%s(%s) depends on the build of HAProxy and is taken to be %t.", name, a, result)
		return result
	}
	e.failed = true
	return false
}

func versionOf(text string) []int {
	text, _, _ = strings.Cut(text, "-")
	parts, numbers := strings.Split(text, "."), make([]int, 3)
	for i := range numbers {
		numbers[i], _ = strconv.Atoi(cmp.Or(wordAt(parts, i), "0")) // HAProxy also reads other text as 0
	}
	return numbers
}
