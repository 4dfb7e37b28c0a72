package envelope

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"

	"supercluster/internal/base/syntax"
)

// decodeKey returns the bytes of a key file, or else its flaw in words that reveal nothing of the
// key. It accepts any line ends, byte order marks, white space and both base64 alphabets.
func decodeKey(file []byte) (key []byte, flaw string) {
	text, err := syntax.Text(file)
	switch {
	case err != nil && len(file) == keySize:
		return nil, "it contains raw bytes; encode them with `base64 FILE`"
	case err != nil:
		return nil, "it is not text; save it as UTF-8"
	}
	words := strings.FieldsFunc(string(text), func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	joined := strings.NewReplacer("-", "+", "_", "/").Replace(strings.Join(words, ""))
	key, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(joined, "="))
	if err == nil && len(key) == keySize {
		return key, ""
	}
	return nil, keyFlaw(string(text), joined, len(key), err == nil)
}

// keyFlaw describes a text that is not a key. joined is the text without white space.
func keyFlaw(text, joined string, decoded int, isBase64 bool) string {
	raw, err := hex.DecodeString(joined)
	foreign := strings.IndexFunc(joined, func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("+/=", r)
	})
	switch {
	case joined == "":
		return "it is empty"
	case err == nil && len(raw) == keySize:
		return "it is hexadecimal; convert it with `xxd -r -p FILE | base64`"
	case strings.Contains(text, "-----BEGIN"), strings.Contains(text, "AGE-SECRET-KEY-"):
		return "it contains a PEM block or an age key"
	case foreign >= 0:
		return fmt.Sprintf("it contains %#U; the file must contain only the key, without quotes or comments", []rune(joined[foreign:])[0])
	case isBase64:
		return fmt.Sprintf("it contains %d bytes", decoded)
	case strings.Contains(strings.TrimRight(joined, "="), "="):
		return "it contains more than one value"
	default:
		return "it is truncated"
	}
}
