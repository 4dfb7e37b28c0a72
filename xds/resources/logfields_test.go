package resources

import (
	"testing"

	"supercluster/registry/policy"
)

func TestLogFields(t *testing.T) {
	for _, name := range policy.LogFields {
		if fieldOf(name, "default").value == "" {
			t.Errorf("Envoy has nothing for {%s}", name)
		}
	}
	a, b := fieldOf("header:x-a", "").text(), fieldOf("header:x-b", "").text()
	for format, want := range map[string]string{
		`100% {status} {bytes}`:      `100%% %RESPONSE_CODE% %BYTES_SENT%`,
		`{header:x-a}a{header:x-b}|`: `%CEL(` + a + `.replace('\x5c', '\\x5C').replace('\x22', '\\x22'))%a%CEL(` + b + `.replace('\x5c', '\\x5C').replace('\x22', '\\x22').replace('\x7c', '\\x7C'))%|`,
	} {
		if got, err := logLine(format, ""); err != nil || got != want {
			t.Errorf("%s is %s, %v; want %s", format, got, err, want)
		}
	}
}
