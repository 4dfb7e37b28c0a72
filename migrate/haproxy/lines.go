package haproxy

import (
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// maxDirectives bounds the directives of all files together.
const maxDirectives = 100_000

// line is a directive and its words.
type line struct {
	*conversion.Directive
	words []string
	// unset lists the environment variables that the line needs and that are not set.
	unset    []string
	unquoted bool
	// secrets are the words that were removed from the directive's text, and the values of secret variables.
	secrets []string
}

// word returns a word, or the empty string if the line is shorter.
func (l *line) word(i int) string { return wordAt(l.words, i) }

func wordAt(words []string, i int) string {
	if i < len(words) {
		return words[i]
	}
	return ""
}

func directivesOf(lines ...*line) []*conversion.Directive {
	all := make([]*conversion.Directive, 0, len(lines))
	for _, l := range lines {
		if l != nil {
			all = append(all, l.Directive)
		}
	}
	return all
}

// reader turns files into lines. It expands variables and evaluates conditional blocks.
type reader struct {
	result *conversion.Result
	// outside is the environment of the import, and changed what `setenv` and its relatives made of it.
	outside func(name string) (string, bool)
	changed map[string]*string
	blocks  []block
	section string
	at      conversion.Position
	// size is the total length of the expanded lines.
	size  int
	lines []*line
}

func (r *reader) env(name string) (string, bool) {
	switch name {
	case "":
		return "", false
	case ".FILE":
		return r.at.File, true
	case ".LINE":
		return strconv.Itoa(r.at.Line), true
	case ".SECTION":
		return r.section, true
	}
	if value, ok := r.changed[name]; ok && value != nil {
		return *value, true
	} else if ok || r.outside == nil {
		return "", false
	}
	return r.outside(name)
}

func (r *reader) read(file, content string) error {
	r.at = conversion.Position{File: file}
	for text := range strings.Lines(content) {
		r.at.Line++
		if err := r.readLine(strings.TrimRight(text, "\r\n")); err != nil {
			return err
		}
	}
	if n := len(r.blocks); n > 0 {
		return conversion.Invalid(r.blocks[n-1].start, ".if has no .endif")
	}
	return nil
}

func (r *reader) readLine(text string) error {
	if strings.IndexByte(text, 0) >= 0 {
		return conversion.Invalid(r.at, "the line contains a NUL byte").WithHint("save the file as UTF-8")
	}
	s := splitter{text: text, env: r.env}
	if err := s.split(); err != nil {
		return conversion.Invalid(r.at, "%v", err)
	}
	if len(s.words) == 0 {
		return nil
	}
	if r.size += s.length; r.size > maxInput {
		return conversion.Invalid(r.at, "the configuration exceeds the limit of %s after its variables are expanded", fault.Size(maxInput))
	}
	if len(r.result.Directives) == maxDirectives {
		return conversion.Invalid(r.at, "the configuration has more than %d directives", maxDirectives).WithHint("import its frontends separately")
	}
	l := &line{words: s.words, unset: s.unset, unquoted: s.unquoted}
	shown := text[s.starts[0]:s.end]
	if i := firstSecret(s.words); i < len(s.words) {
		shown, l.secrets = text[s.starts[0]:s.starts[i]]+redacted, s.words[i:]
	}
	l.secrets = slices.Concat(l.secrets, s.secrets)
	l.Directive = r.result.Directive(r.at, strings.ToValidUTF8(strings.TrimSpace(shown), "?"))
	if handled, err := r.conditional(l); handled || err != nil {
		return err
	}
	if !r.setVariables(l) {
		if slices.Contains(sectionKinds, l.word(0)) {
			r.section = l.word(min(1, len(l.words)-1))
		}
		r.lines = append(r.lines, l)
	}
	return nil
}

// setVariables handles the directives that change the environment.
func (r *reader) setVariables(l *line) bool {
	switch name, value := l.word(1), l.word(2); l.word(0) {
	case "presetenv":
		if _, set := r.env(name); set {
			break
		}
		fallthrough
	case "setenv":
		if r.changed[name] = &value; len(l.unset) > 0 {
			r.changed[name] = nil // the lines that use it get the manual step
		}
	case "unsetenv":
		for _, name := range l.words[1:] {
			r.changed[name] = nil
		}
	case "resetenv":
		kept := map[string]*string{}
		for _, name := range l.words[1:] {
			if value, set := r.env(name); set {
				kept[name] = &value
			}
		}
		r.outside, r.changed = nil, kept
	default:
		return false
	}
	l.Converted()
	return true
}

const redacted = "<redacted>"

var (
	// beforeSecret matches the words that a secret follows.
	beforeSecret = lazy.Regexp(`(?i)^(?:(?:insecure-)?password|ca-sign-pass|tcp-md5sig|dynamic-cookie-key|cluster-secret)$` +
		`|^[\w.-]*\(?[\w.-]*(?:(?:authorization|passw|secret|token|credential|signature|api[-_]?key|auth[-_]?key)[\w.-]*|-(?:key|auth|pass))(?:\)\S*)?$` +
		`|^[\w.-]*\([\w.-]*_(?:key|pass|pwd)\)\S*$`)
	// withSecret matches the words that contain one.
	withSecret = lazy.Regexp(`(?i)authorization:|\bauth\s|\b(?:basic|bearer)\s\S|://[^/\s]*:[^/\s]*@|(?:passw\w*|secret|token|api_?key)=` +
		`|\b(?:hmac|jwt_verify|aes_gcm_enc|aes_gcm_dec)\(`)
)

// firstSecret returns the index of the first word that can be a secret, or the number of words.
func firstSecret(words []string) int {
	first := 1
	switch words[0] {
	case "dynamic-cookie-key", "cluster-secret":
		return 1
	case "setenv", "presetenv":
		return min(2, len(words))
	case "stats":
		if wordAt(words, 1) == "auth" {
			return 2
		}
		return len(words)
	case "frontend", "backend", "listen", "default_backend", "timeout":
		return len(words)
	case "acl", "server", "user", "bind", "use_backend":
		first = 2
	}
	server := words[0] == "server" || words[0] == "default-server" || words[0] == "bind"
	for i := first; i < len(words); i++ {
		switch word := words[i]; {
		case len(word) < 5:
		case server:
			if word == "tcp-md5sig" || word == "ca-sign-pass" {
				return i + 1
			}
		case !mentionsSecret(word):
		case withSecret().MatchString(word):
			return i
		case beforeSecret().MatchString(word):
			return i + 1
		}
	}
	return len(words)
}

var secretParts = strings.Fields("pass pwd auth secret token key credential signature basic bearer md5 hmac jwt_ aes_ @")

// mentionsSecret is a quick test that every word passes that the expressions above match.
func mentionsSecret(word string) bool {
	word = strings.ToLower(word)
	return slices.ContainsFunc(secretParts, func(part string) bool {
		return strings.Contains(word, part)
	})
}

// exportsSecret reports whether a secret of the line can be in a document other than a consumer.
func (l *line) exportsSecret() bool {
	return len(l.secrets) > 0 && l.Verdict != conversion.NotNeeded && l.word(0) != "user" && l.word(0) != "stats"
}

// hideSecrets removes the secrets of a line from its notes.
func (l *line) hideSecrets() {
	secrets := slices.Clone(l.secrets)
	for _, word := range l.secrets {
		for _, p := range parseFormat(word) {
			if p.sample != "" { // a note can quote a sample by itself
				secrets = append(secrets, p.source)
			}
		}
	}
	for _, secret := range secrets {
		for i, note := range l.Notes {
			if quoted := strconv.Quote(secret); len(secret) > 3 {
				l.Notes[i] = strings.NewReplacer(secret, redacted, quoted[1:len(quoted)-1], redacted).Replace(note)
			}
		}
	}
}
