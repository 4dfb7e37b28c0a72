package haproxy

import (
	"cmp"
	"errors"
	"os"
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// placeholderCertificate stands in for certificates whose names are not known.
const placeholderCertificate = "/etc/envoy/tls.pem"

// storedCertificate is a `load` line of a `crt-store` section.
type storedCertificate struct {
	certificate, key string
	from             []*line
}

func (c *converter) parseStore(head *line, body []*line) {
	bases, prefix := map[string]*line{"crt-base": c.global["crt-base"], "key-base": c.global["key-base"]}, ""
	if head.word(1) != "" {
		prefix = "@" + head.word(1) + "/"
	}
	under := func(base, file string) string {
		if l := bases[base]; l != nil && file != "" && !path.IsAbs(file) {
			return path.Join(l.word(1), file)
		}
		return file
	}
	for _, l := range body {
		if l.word(0) != "load" {
			bases[l.word(0)] = l
			continue
		}
		file := optionValue(l.words, "crt")
		c.stored[prefix+cmp.Or(optionValue(l.words, "alias"), file)] = storedCertificate{
			under("crt-base", file), under("key-base", optionValue(l.words, "key")), []*line{head, l, bases["crt-base"], bases["key-base"]},
		}
		if slices.Contains(l.words, "acme") {
			l.Manual("The gateway does not renew this file. Set `acme` in the listener, as the step of the `acme` section says.")
		} else if slices.ContainsFunc(l.words, func(word string) bool { return strings.HasPrefix(word, "ocsp") }) {
			l.Differs("The gateway staples no OCSP response.")
		}
	}
}

// storedAs returns the entry of a `crt-store` that a name refers to.
func (c *converter) storedAs(name string) (storedCertificate, bool) {
	s, ok := c.stored[strings.TrimPrefix(name, "@/")]
	return s, ok
}

var (
	requiresClients      = lazy.Regexp(`\bverify\s+required\b`)
	errMixedVerification = errors.New("a listener verifies the clients of all its certificates or of none; use separate listeners")
)

func (w *walk) terminateTLS(own *listener, o options) {
	l := own.line
	own.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
	for i, word := range l.words {
		var files []string
		switch word {
		case "crt", "default-crt":
			files = w.certificateFiles(l, l.word(i+1))
		case "crt-list":
			entries, err := w.entries(l, l.word(i+1))
			if err != nil {
				l.Manual("%s.", sentence(err))
			}
			for _, entry := range entries {
				if files = append(files, strings.Fields(entry)[0]); requiresClients().MatchString(entry) {
					own.closed = errMixedVerification
				} else if strings.ContainsAny(entry, " \t") {
					l.Differs("The gateway selects a certificate by the names in it, and ignores the options in the list.")
				}
			}
		}
		for _, file := range files {
			certificate, key := w.keyPair(l, file)
			noteRenewal(l, certificate)
			own.Certificates = append(own.Certificates, &pb.ServedCertificate{Certificate: certificate, Key: key})
		}
	}
	for _, use := range w.frontend.lists["ssl-f-use"] {
		use.Converted()
		certificate, key := w.keyPair(use, optionValue(use.words, "crt"))
		if file := optionValue(use.words, "key"); file != "" {
			key, _ = w.keyPair(use, w.based("key-base", file))
		}
		own.Certificates = append(own.Certificates, &pb.ServedCertificate{Certificate: certificate, Key: key})
		if optionValue(use.words, "verify") == "required" {
			own.closed = errMixedVerification
		}
	}
	if len(own.GetCertificates()) == 0 {
		if l.Verdict != conversion.Manual {
			l.Manual("No certificate was found. Replace the placeholder in the listener's `certificates`.")
		}
		own.Certificates = []*pb.ServedCertificate{{Certificate: placeholderCertificate, Key: placeholderCertificate}}
	}
	words := l.words
	if global := w.global["ssl-default-bind-options"]; global != nil {
		words = slices.Concat(words, global.words)
	}
	if optionValue(words, "ssl-min-ver") == "TLSv1.3" || slices.Contains(words, "force-tlsv13") || slices.Contains(words, "no-tlsv12") {
		own.MinTlsVersion = "1.3"
	}
	if verify := o["verify"].value; verify == "required" || verify == "optional" {
		ca, err := w.files.read(l, w.based("ca-base", cmp.Or(o["ca-file"].value, o["ca-verify-file"].value)))
		if err == nil {
			own.Clients = &pb.ClientCertificates{Ca: ca, Optional: verify == "optional"}
		}
		if o.has("crl-file") {
			err = errors.New("the gateway has no revocation lists; use short-lived client certificates")
		}
		own.closed = cmp.Or(own.closed, err)
	}
}

// based returns a path under the directory of `crt-base` or `ca-base`.
func (c *converter) based(directive, file string) string {
	if l := c.global[directive]; l != nil && !path.IsAbs(file) {
		l.Converted()
		return path.Join(l.word(1), file)
	}
	return file
}

// certificateFiles returns a certificate file, or those of a directory.
func (c *converter) certificateFiles(l *line, name string) (files []string) {
	if _, ok := c.storedAs(name); ok {
		return []string{name}
	}
	name = c.based("crt-base", name)
	entries, err := os.ReadDir(c.files.locate(name))
	if _, missing := os.Stat(c.files.locate(name)); err != nil && (missing == nil || path.Ext(name) != "" && path.Ext(name) != ".d" && !strings.HasSuffix(name, "/")) {
		return []string{name}
	}
	for _, entry := range entries {
		if !entry.IsDir() && entry.Name()[0] != '.' && !slices.Contains([]string{".key", ".issuer", ".ocsp", ".sctl"}, path.Ext(entry.Name())) {
			files = append(files, path.Join(name, entry.Name()))
		}
	}
	if len(files) == 0 {
		l.Manual("%s", c.files.lacks(l, name, reworded{
			"The certificates in " + name + " cannot be listed. Copy the directory to this machine, or use --root.", nil,
		}))
	}
	return files
}

// keyPair returns the paths of a certificate and its key on the proxy's host.
func (c *converter) keyPair(l *line, name string) (certificate, key string) {
	s, stored := c.storedAs(name)
	if !stored && strings.HasPrefix(name, "@") {
		l.Manual("No crt-store section defines %s. Import the directory with all files.", name)
	}
	for _, d := range directivesOf(s.from...) {
		d.Converted()
	}
	name = c.based("crt-base", cmp.Or(s.certificate, name))
	key = name
	for _, other := range []string{strings.TrimSuffix(name, path.Ext(name)) + ".key", name + ".key"} {
		if _, err := os.Stat(c.files.locate(other)); err == nil {
			key = other
		}
	}
	absolute := func(file string) string {
		if path.IsAbs(file) {
			return path.Clean(file)
		}
		l.Differs("The gateway needs absolute paths, so it reads %s from /etc/haproxy.", file)
		return path.Join("/etc/haproxy", file)
	}
	return absolute(name), absolute(cmp.Or(s.key, key))
}
