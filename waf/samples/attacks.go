package samples

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza-coreruleset/v4/tests"
	"go.yaml.in/yaml/v4"

	"supercluster/waf/engine"
)

// Attack is a request that a test of the core rules expects to match a rule, with the paranoia level of that.
type Attack struct {
	*engine.Request
	Level int
}

// coreTest is a file of the tests that the core rules have.
type coreTest struct {
	Tests []struct {
		Stages []struct {
			Input struct {
				Headers     map[string]string
				Method, URI string
				Data        string
				Version     string
				Encoded     string `yaml:"encoded_request"`
			}
			Output struct {
				Log struct {
					Expect []int `yaml:"expect_ids"`
				}
			}
		}
	}
}

// levels gives the paranoia level of each core rule for requests.
func levels() (map[int]int, error) {
	rule, of := regexp.MustCompile(`"id:(\d+),(?:[^"]|\\")*?paranoia-level/(\d)`), map[int]int{}
	files, err := fs.Glob(coreruleset.FS, "@owasp_crs/REQUEST-*.conf")
	for _, name := range files {
		text, err := fs.ReadFile(coreruleset.FS, name)
		if err != nil {
			return nil, err
		}
		for _, m := range rule.FindAllStringSubmatch(string(text), -1) {
			id, _ := strconv.Atoi(m[1])
			of[id], _ = strconv.Atoi(m[2])
		}
	}
	return of, err
}

// Attacks returns all but those that the tests give as raw bytes.
func Attacks() (all []Attack, err error) {
	level, err := levels()
	if err != nil {
		return nil, err
	}
	err = fs.WalkDir(tests.FS, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".yaml") {
			return err
		}
		text, err := fs.ReadFile(tests.FS, path)
		if err != nil {
			return err
		}
		var file coreTest
		if err := yaml.Unmarshal(text, &file); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, file.attacks(level)...)
		return nil
	})
	return all, err
}

func (f *coreTest) attacks(level map[int]int) (all []Attack) {
	for _, test := range f.Tests {
		for _, s := range test.Stages {
			in, rules := s.Input, s.Output.Log.Expect
			if len(rules) == 0 || level[rules[0]] == 0 || in.Encoded != "" {
				continue
			}
			r := &engine.Request{Client: "192.0.2.1", Method: cmp.Or(in.Method, "GET"), URI: cmp.Or(in.URI, "/"), Protocol: cmp.Or(in.Version, "HTTP/1.1"), Body: []byte(in.Data)}
			headers := map[string]string{}
			if in.Data != "" { // as the runner of these tests completes them; or a request would be refused for lacking them
				headers = map[string]string{"content-type": "application/x-www-form-urlencoded", "content-length": strconv.Itoa(len(in.Data))}
			}
			for name, value := range in.Headers {
				headers[strings.ToLower(name)] = value
			}
			if strings.HasPrefix(headers["content-type"], "multipart/") {
				r.Body = []byte(strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n").Replace(in.Data))
			}
			for name, value := range headers {
				r.Headers = append(r.Headers, [2]string{name, value})
			}
			all = append(all, Attack{r, level[rules[0]]})
		}
	}
	return all
}
