package secrets

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

// Field names are not encrypted. A value that is given without a name and contains = would have its
// first part stored as one. Arguments that are clearly such a value are rejected, and doubtful ones get a warning.

var (
	// plainName has no punctuation of passwords or URLs. Its second form is a key of .NET settings.
	plainName = lazy.Regexp(`^([\pL\pM\pN_./-]+|[A-Z]\w*(:[A-Z0-9]\w*)+)$`)
	// qualifiedName also has the punctuation of mail addresses and paths, and pairs of brackets.
	qualifiedName = lazy.Regexp(`^([\pL\pM\pN_./:@+, -]|\[[\pL\pN_.-]*\]|\([\pL\pN_. -]+\))+$`)
	// loginAtHost finds USER:PASSWORD@HOST, and USER@HOST with a port, a path or options.
	loginAtHost = lazy.Regexp(`:.*@|.@.*[:/,(]`)
	// namePart finds the text between the punctuation of a name.
	namePart = lazy.Regexp(`[A-Za-z0-9]+`)
	// wordsName consists of words, in upper case, lower case or camel case.
	wordsName = lazy.Regexp(`^(([A-Z0-9]{0,20}|[a-z0-9]{0,20}|[A-Za-z][a-z]+([A-Z][a-z]{2,}|I[Dd]|UR[IL])*[0-9]?)([_./-]|$))+$`)
	// numberedWords is camel case with numbers or an abbreviation, such as oauth2ClientSecret or S3AccessKey.
	numberedWords = lazy.Regexp(`^([a-z]+[_./-])*[A-Z]{0,4}[a-z]*([0-9]{1,3}[a-z]*)?([A-Z][a-z]{2,}[0-9]{0,3}|I[Dd]|UR[IL]|API)+$`)
	// abbreviatedWords is camel case with abbreviations anywhere, such as myAWSSecretKey or ConnectionStrings__DefaultDB.
	abbreviatedWords = lazy.Regexp(`^(([a-z]{2,})?([A-Z]{1,8}[a-z]{3,}[0-9]?|Key|Api|App|Id|Ad|Db)+[A-Z]{0,4}([_./-]+|$))+$`)
	// commonWord finds the words of field names that are too long to occur in random text.
	commonWord = lazy.Regexp(`(?i:secret|password|passphrase|token|client|private|public|access|tenant|connection|string|` +
		`credential|signing|webhook|account|database|encryption|certificate)|[Cc]ert|CERT|[Aa]uth|[Uu]ser|[Pp]ass|[Kk]ey$`)
	// beforePadding finds Base64 or Base32 that has the length and the last character for a single =.
	beforePadding = lazy.Regexp(`(^|[/_-])([\w+/-]{4}){2,}[\w+/-]{2}[AEIMQUYcgkosw048]$`)
	// encodedEnd finds the Base64 or Base32 after a prefix, such as "base64:".
	encodedEnd = lazy.Regexp(`[A-Za-z0-9+/_-]{11,}$`)
	// padded is Base64 or Base32 with padding.
	padded = lazy.Regexp(`^[A-Za-z0-9+/_-]{6,}=+$`)
	// scatteredDigits finds three separate numbers among letters, as in a generated token.
	scatteredDigits = lazy.Regexp(`([0-9]+[A-Za-z]+){2}[0-9]`)
	// scatteredCapitals finds capitals after two runs of other characters that are too short for words.
	scatteredCapitals = lazy.Regexp(`([A-Z]+([a-z]|[a-z]?[0-9]+[a-z]?)){2}[A-Z]`)
)

func isWords(name string) bool {
	return wordsName().MatchString(name) || numberedWords().MatchString(name)
}

// maxBesideWords is the length up to which the rest of a name with common words is taken for abbreviations and numbers.
const maxBesideWords = 16

func hasCommonWords(name string) bool {
	rest := commonWord().ReplaceAllString(name, "")
	return rest != name && len(rest) <= maxBesideWords
}

// isEncoded reports whether the = of a NAME=VALUE pair is the padding of an encoded value.
func isEncoded(name, value string) bool {
	switch {
	case strings.Trim(value, "=") != "":
		return false
	case value != "":
		return len(name) >= 11 || padded().MatchString(name+"=") && (len(name)+1+len(value))%4 == 0
	}
	end := encodedEnd().FindString(name)
	if end == "" || isWords(end) || abbreviatedWords().MatchString(end) || hasCommonWords(end) {
		return false
	}
	return beforePadding().MatchString(end) || scatteredCapitals().MatchString(end) || scatteredDigits().MatchString(end)
}

// isQualified reports whether a name consists of words, with punctuation as in ann@example.com, db:password or hosts[0].
func isQualified(name string) bool {
	isRandom := func(part string) bool { return !isWords(part) && !abbreviatedWords().MatchString(part) }
	return qualifiedName().MatchString(name) && !loginAtHost().MatchString(name) &&
		!slices.ContainsFunc(namePart().FindAllString(name, -1), isRandom)
}

// isValue reports whether an argument is clearly a value without a field name. The check is stricter if it
// is the only field, which is the form `put NAME VALUE`.
func (f field) isValue(only bool) bool {
	switch {
	case !f.mayBeMistaken():
		return false
	case strings.Contains(f.name, "://"), f.origin == fromArgument && isEncoded(f.name, f.text):
		return true
	}
	generated := len(f.name) >= 12 && scatteredDigits().MatchString(f.name) && scatteredCapitals().MatchString(f.name) && !isWords(f.name)
	return only && (generated || !plainName().MatchString(f.name) && !isQualified(f.name))
}

// mayBeValue is isValue for a guess that is too uncertain to reject the argument.
func (f field) mayBeValue(only bool) bool {
	switch {
	case !f.mayBeMistaken() || numberedWords().MatchString(f.name):
		return false
	case only && (!plainName().MatchString(f.name) || len(f.name) >= 12 && scatteredDigits().MatchString(f.name)):
		return true
	}
	mayBePadded := f.origin == fromArgument && f.text == "" && len(f.name) >= 11
	return !wordsName().MatchString(f.name) && (scatteredCapitals().MatchString(f.name) || mayBePadded)
}

// mayBeMistaken is false for FIELD=@FILE and FIELD=-, which no value resembles.
func (f field) mayBeMistaken() bool { return f.origin == fromArgument || f.origin == fromPrompt }

// checkNames rejects the arguments that are values without a name, and warns of those that may be. It accepts
// every name that the secret already has.
func checkNames(a *cli.App, cmd *cobra.Command, secret string, fields []field) error {
	only := len(fields) == 1
	suspects := slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return !f.isValue(only) && !f.mayBeValue(only) })
	if len(suspects) == 0 {
		return nil
	}
	var known []string
	err := a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		m, _, err := readMetadata(ctx, c, secret)
		known = m.GetStatus().GetFields()
		return err
	})
	if i := slices.IndexFunc(suspects, func(f field) bool { return f.isValue(only) && !slices.Contains(known, f.name) }); i >= 0 {
		return suspects[i].errorf(fault.Invalid, "looks like a value without a field name, and field names are not encrypted").
			WithHint("put a name before it, as in value=VALUE; if it does start with the name, use FIELD=@FILE or FIELD=-")
	}
	if fault.Is(err, fault.Canceled) {
		return err
	}
	for _, f := range suspects { // after any other error, the write decides
		if f.isValue(only) || !slices.Contains(known, f.name) {
			a.Remark("warning: the name of field %d looks like part of a value, and field names are not encrypted; "+
				"if it is one, replace the credential and write it as value=VALUE", f.position)
		}
	}
	return nil
}

// hasInvisible reports whether a name has a character such as a zero-width or no-break space, with
// which it would look like another name.
func hasInvisible(name string) bool {
	return strings.ContainsFunc(name, func(r rune) bool {
		return r != ' ' && unicode.IsSpace(r) || strings.ContainsRune("\ufeff\u200b\u200e\u200f\u2060\u00ad", r)
	})
}
