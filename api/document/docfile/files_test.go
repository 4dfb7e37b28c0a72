package docfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestExpandDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"d/b.yml", "d/A.YAML", "d/c.json", "d/README.md", "d/.#b.yml", "d/b.yml~", "d/..data/e.yaml", "d/sub/f.yaml", "none/a.txt"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		testio.WriteFile(t, name, "")
	}
	if err := os.Symlink("..data/e.yaml", "d/e.yaml"); err != nil {
		t.Fatal(err)
	}
	got, err := Files([]string{"-", "d/", "none/a.txt"})
	if want := []string{"-", "d/A.YAML", "d/b.yml", "d/c.json", "d/e.yaml", "none/a.txt"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
	if _, err := Files([]string{"d", "none"}); err == nil || !strings.Contains(err.Error(), "none contains no") {
		t.Errorf("a directory without documents: %v", err)
	}
}

func TestRequireAllRead(t *testing.T) {
	const policy = "{kind: access, name: a}"
	for _, c := range []struct{ name, content, link, also, want string }{
		{name: "d/policies/a.yaml", content: policy, want: "d/policies/a.yaml has documents"},
		{name: "d/policies/a.yaml", content: policy, also: "./d/policies/"},
		{name: "d/policies/a.yaml", content: policy, also: "d/policies/a.yaml"},
		{name: "d/x/y/a.json", content: `{"kind": "access"}`, want: "d/x/y/a.json has documents"},
		{name: "d/policies/a.yaml", content: "kind: [", want: "d/policies/a.yaml has documents"},
		{name: "d/a.yam", content: policy, want: "d/a.yam has documents"},
		{name: "d/a.yaml.off", content: policy, want: "d/a.yaml.off has documents"},
		{name: "d/policies", link: "../shared", want: "d/policies/a.yaml has documents"},
		{name: "d/policies", link: "../shared", also: "shared"},
		{name: "d/policy", link: "../shared/a.yaml", want: "d/policy has documents"},
		{name: "d/policies", link: "../gone", want: "d/policies cannot be read"},
		{name: "d/loop", link: "."},
		{name: "d/.old/a.yaml", content: policy},
		{name: "d/route.yaml.bak", content: policy},
		{name: "d/gone.yaml~", content: policy},
		{name: "d/README.md", content: "An example:\n\n    kind: access\n\nand more."},
		{name: "d/keys/jwks.json", content: `{"keys": []}`},
		{name: "d/k8s/a.yaml", content: "{apiVersion: v1, kind: Service}"},
	} {
		t.Chdir(t.TempDir())
		for name, content := range map[string]string{"d/route.yaml": "{kind: route}", "shared/a.yaml": policy, c.name: c.content} {
			if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
				t.Fatal(err)
			}
			var err error
			if name == c.name && c.link != "" {
				err = os.Symlink(c.link, name)
			} else {
				err = os.WriteFile(name, []byte(content), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		err := RequireAllRead(strings.Fields("d " + c.also))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
