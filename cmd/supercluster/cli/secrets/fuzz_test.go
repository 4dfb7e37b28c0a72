package secrets

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"supercluster/internal/base/syntax"
	"supercluster/registry/secretspec"
	"supercluster/test/testutil/fuzzing"
)

// Messages about a .env, JSON or YAML file never quote it, and its JSON fields are valid.
func FuzzFieldFile(f *testing.F) {
	const private = "hunter2"
	for _, text := range fuzzing.Seeds(f, `\w=|\w"?: `) {
		f.Add([]byte(text))
	}
	f.Add([]byte("export A='" + private + "' # note\r\nB=\"" + private + "\\n$C\"\n"))
	f.Add([]byte("a: &" + private + " [" + private + "]\nb: *" + private + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, path := range []string{".env", "a.yaml"} {
			file, err := parseFieldFile(path, data)
			if err != nil {
				if strings.Contains(err.Error(), private) {
					t.Errorf("%s: %v", path, err)
				}
				continue
			}
			if len(secretspec.FieldNames(file.value)) != len(file.lines) || strings.Contains(fmt.Sprint(file.warnings), private) {
				t.Errorf("%s: got %+v", path, file)
			}
			for _, name := range file.value.GetJsonFields() {
				if value, _ := secretspec.Field(file.value, name); !json.Valid(value) {
					t.Errorf("%s: the field %q is not JSON: %s", path, name, value)
				}
			}
		}
	})
}

// Any value survives double quotes in a .env file, and does not affect the next line.
func FuzzEnvValue(f *testing.F) {
	f.Add("a \"b\" # c\r\nB='$d' \\n\\")
	escapes := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", `\r`)
	f.Fuzz(func(t *testing.T, value string) {
		data := []byte(`A="` + escapes.Replace(value) + "\"\nB=b\n")
		if text, err := syntax.Text(data); err != nil || !bytes.Equal(text, data) {
			return // not UTF-8 text
		}
		file, err := parseFieldFile(".env", data)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := secretspec.Field(file.value, "A"); string(got) != value || file.lines["B"] != 2+strings.Count(value, "\n") {
			t.Errorf("got %q and the lines %v", got, file.lines)
		}
	})
}
