package nginx

import (
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

const (
	hidden  = "[hidden]"
	maxText = 400 // bytes of a directive in the report
)

var (
	secretName   = lazy.Regexp(`(?i)authorization|passw|secret|token|credential|api[-_]?key|[-_]key$|[-_]auth$|cookie$|cookie_|signature|secure_link_md5`)
	secretValue  = lazy.Regexp(`(?i)(://[^/@:\s]*:)[^/\s]+(@)|((?:passw\w*|_pass|pwd|secret|token|key)=)[^&\s$]+()|(\b(?:basic|bearer) )[^\s$]{8,}()`)
	onlyVariable = lazy.Regexp(`^\$\{?\w+\}?\)?$`)
)

// describe returns a directive as the report shows it, and whether a password or a key was removed from it.
func describe(words []string) (text string, secret bool) {
	var b strings.Builder
	hide := false
	for i, word := range words {
		if b.Len() > maxText {
			b.WriteString(" ...")
			break
		}
		word = word[:min(len(word), maxValue)]
		shown := word
		switch name, _, isHeader := strings.Cut(word, ": "); {
		case hide && !onlyVariable().MatchString(word) && strings.Trim(word, "!=~*)") != "" && word != "always":
			shown = hidden
		case i > 0 && isHeader && secretName().MatchString(name):
			shown = name + ": " + hidden
		case strings.ContainsAny(word, "@= "):
			shown = secretValue().ReplaceAllString(word, "${1}${3}${5}"+hidden+"${2}")
		}
		if words[0] == "if" && i == len(words)-1 && strings.HasSuffix(word, ")") && !strings.HasSuffix(shown, ")") {
			shown += ")"
		}
		secret = secret || shown != word
		hide = hide || namesSecret(words, i)
		if len(shown) > maxText {
			shown = strings.ToValidUTF8(shown[:maxText], "") + "..."
		}
		if shown == "" || strings.ContainsAny(shown, " ;\t\r\n") {
			shown = `"` + escaper.Replace(shown) + `"`
		}
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(shown)
	}
	return b.String(), secret
}

var escaper = strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`, `"`, `\"`)

// namesSecret reports whether the words after words[i] are the value of a secret.
func namesSecret(words []string, i int) bool {
	name := words[0]
	switch {
	case i == 0:
		_, fixed := fixedVerdicts()[name]
		_, known := converted()[name]
		return !fixed && !known && (secretName().MatchString(name) && !strings.HasPrefix(name, "proxy_cookie") || strings.HasSuffix(name, "_by_lua"))
	case name == "if":
		return i <= 2 && (secretName().MatchString(words[i]) || strings.HasSuffix(words[i], "_key"))
	}
	return i == 1 && (name == "set" || strings.HasSuffix(name, "_header") || strings.HasSuffix(name, "_param")) &&
		(secretName().MatchString(words[i]) || conversion.IsSecretName(words[i]))
}
