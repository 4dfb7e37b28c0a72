package archive

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

// The other sections of a credentials file have no effect on a profile.
func FuzzProfile(f *testing.F) {
	f.Add("[profile other] ; note\r\naws_access_key_id = 'a' # note\nregion: b\n")
	f.Add("key = wrong\n[ default ]\n\u200bkey=\"c\"\x1a")
	path := filepath.Join(f.TempDir(), "credentials")
	f.Fuzz(func(t *testing.T, other string) {
		testio.WriteFile(t, path, "# start\n"+other+"\n[selected]\nkey = value\n[next]\n"+other)
		values, err := readProfile(path, "selected")
		if err == nil && !strings.Contains(other, "selected") && !maps.Equal(values, map[string]string{"key": "value"}) {
			t.Fatalf("got %q", values)
		}
	})
}
