package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"supercluster/migrate/conversion"
)

// maxAbsent bounds the list of files to copy.
const maxAbsent = 1000

// absence is the error for a file that a line names and that does not exist.
type absence struct {
	error
	file conversion.AbsentFile
}

func (a *absence) Unwrap() error { return a.error }

// lacks turns the error for a file that does not exist into an absence. The first line that names the file decides its kind.
func (in *includes) lacks(l *line, name string, err error) error {
	if known := in.absent[err.Error()]; known != nil {
		return known
	}
	if len(in.absent) == maxAbsent {
		return err
	}
	kind := conversion.ListFile
	switch word := l.word(0); {
	case word == "bind" && !slices.Contains([]string{optionValue(l.words, "crt-list"), optionValue(l.words, "crt")},
		name) && strings.Contains(l.Text, "ca-"),
		word == "server", word == "default-server", word == "server-template":
		kind = conversion.AuthorityFile
	case word == "bind":
		kind = conversion.CertificateFile
	case strings.HasPrefix(word, "error") || slices.ContainsFunc([]string{"file", "lf-file", "errorfile"}, func(option string) bool {
		return optionValue(l.words, option) == name
	}):
		kind = conversion.ErrorPageFile
	}
	a := &absence{err, conversion.AbsentFile{Path: name, Kind: kind, ImportAgain: true}}
	in.absent[err.Error()] = a
	return a
}

// listAbsent lists the files to copy, and marks the manual steps that copying them settles.
func (c *converter) listAbsent(lines []*line, root string) {
	for _, l := range lines {
		settled := l.Verdict == conversion.Manual
		for _, cause := range l.Causes() {
			a, isAbsence := errors.AsType[*absence](cause)
			settled = settled && isAbsence
			if isAbsence {
				c.result.AddAbsent(a.file)
			}
		}
		l.NeedsFile = settled
	}
	c.result.ListAbsent(root)
	c.result.Absent = slices.DeleteFunc(c.result.Absent, func(f conversion.AbsentFile) bool { return f.Path == placeholderCertificate })
}

// noteRenewal says what keeps a certificate of a well-known ACME client valid.
func noteRenewal(l *line, file string) {
	if slices.ContainsFunc([]string{"letsencrypt", "certbot", "acme", "dehydrated", "/lego/"},
		func(mark string) bool { return strings.Contains(file, mark) }) {
		l.Differs("Keep the ACME client that renews %s, and remove HAProxy's reload from its hooks: the gateway reads the new file by itself. "+
			"To renew without that client, replace the listener's `certificates` with `acme: {email: YOUR_ADDRESS, accept_terms: "+
			"true}`, which accepts the CA's terms.", file)
	}
}

// offerACME adds a way out to the manual step of a rule that answers challenges, by Lua or with the account's thumbprint.
func offerACME(l *line) {
	if text := strings.ToLower(l.Text); l.Verdict == conversion.Manual && l.word(0) == "http-request" && strings.Contains(text, "acme") {
		l.Manual("To let the gateway renew the certificates, set `acme: {email: YOUR_ADDRESS, accept_terms: true}` in the " +
			"listener, which accepts the CA's terms.")
	}
}

// judgeACME offers the listener's `acme` in place of an `acme` section. Only the user can accept the terms of the CA.
func judgeACME(head *line, body []*line) {
	settings := map[string]string{}
	for _, l := range body {
		settings[l.word(0)] = l.word(1)
		l.Differs("It belongs to the manual step of its section.")
	}
	directory := ""
	if url := settings["directory"]; url != "" {
		directory = ", directory: '" + url + "'"
	}
	head.Manual("Nothing renews the certificates of this section yet. If you accept the CA's terms, replace `certificates` "+
		"of their listeners with "+
		"`acme: {email: '%s'%s, accept_terms: true}`.", cmp.Or(settings["contact"], "YOUR_ADDRESS"), directory)
	if strings.HasPrefix(strings.ToLower(settings["challenge"]), "dns") {
		head.Manual("A listener uses HTTP-01, so port 80 must be reachable. For wildcard hosts, keep an ACME client that writes the files.")
	}
}
