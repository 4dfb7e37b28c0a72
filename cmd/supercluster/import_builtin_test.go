//go:build integration

package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"supercluster/api/document"
	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/migrate/haproxy"
	"supercluster/migrate/nginx"
	"supercluster/proxy/standalone"
	"supercluster/registry"
	"supercluster/test/testutil/fuzzing"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
	"supercluster/xds/envoyconf"
)

// The corpus is every configuration in the tests of the importers. They are validated, but never served.
func TestImportBuiltin_CorpusPassesCheck(t *testing.T) {
	t.Parallel()
	keyPair := filepath.Join(t.TempDir(), "tls")
	testca.Write(keyPair, testca.New().Issue(testca.Names("a.test")))
	envoyOnly := regexp.MustCompile(`.*(Envoy|supercluster auth|overload|--engine).*`)
	for _, c := range []struct {
		format, pattern string
		convert         func(string, conversion.Options) (*conversion.Result, error)
		// frames complete a fragment, which replaces the @.
		frames []string
	}{
		{"nginx", `[;}]\s*$`, nginx.Import, []string{"@", "server { location / { @ proxy_pass http://a; } }"}},
		{
			"haproxy", `\n |^(http-|tcp-|req|server|bind |option |use_backend |redirect |balance |cookie )`, haproxy.Import,
			[]string{"@", "listen corpus\n mode http\n bind :80\n server a a:1\n @"},
		},
	} {
		root, checked := t.TempDir(), 0
		file := filepath.Join(root, c.format+".conf")
		for _, seed := range fuzzing.SeedsIn(t, "../../migrate/"+c.format, c.pattern) {
			for _, frame := range c.frames {
				config := strings.Replace(frame, "@", seed, 1)
				testio.WriteFile(t, file, config)
				r, err := c.convert(file, conversion.Options{Root: root, Builtin: true})
				if err != nil || r.IsEmpty() || len(r.Documents) == 0 {
					continue
				}
				checked++
				if err := checkImport(r, t.TempDir(), keyPair); err != nil {
					t.Errorf("%s\n%v", config, err)
				}
				if note := envoyOnly.FindString(strings.ReplaceAll(string(r.Report(nil).Markdown()), "(requires Envoy)", "")); note != "" {
					t.Errorf("%s\nthe report is for Envoy: %s", config, note)
				}
			}
		}
		if t.Logf("%s: %d imports", c.format, checked); checked < 100 {
			t.Errorf("%s: the corpus is incomplete", c.format)
		}
	}
}

// checkImport writes an import and validates it as `proxy run -f --check` does. keyPair replaces its certificate files.
func checkImport(r *conversion.Result, directory, keyPair string) error {
	proxy := standalone.Proxy{ID: "edge-1", Namespace: registry.NamespaceOf("", "")}
	for _, d := range r.Documents {
		switch m := d.Message.(type) {
		case *pb.Gateway:
			proxy.Gateway = m.GetName()
			for _, l := range m.GetListeners() {
				if len(l.GetCertificates()) > 0 {
					l.Certificates = []*pb.ServedCertificate{{Certificate: keyPair + ".pem", Key: keyPair + ".key"}}
				}
			}
		case *pb.Service:
			if m.GetTls().GetCertificate() != "" {
				m.Tls.Certificate, m.Tls.Key = keyPair+".pem", keyPair+".key"
			}
		}
	}
	files, err := r.Files(document.Scope{})
	if err != nil {
		return err
	}
	if err := conversion.Write(directory, files); err != nil {
		return err
	}
	if proxy.Paths, err = envoyconf.ParseAllowedPaths("--allow-path", r.Report(files).AllowPaths); err != nil {
		return err
	}
	_, _, err = standalone.New(standalone.Config{
		ReadFile: os.ReadFile, Remark: docfile.Discard,
		Paths: []string{directory}, Proxy: proxy, CheckOnly: true, Log: slog.New(slog.DiscardHandler),
	})
	return err
}
