// Package modsecurity configures ModSecurity to do the job of a default waf policy: it inspects requests with
// the Core Rule Set at paranoia level 1, runs no rules for responses, and writes no audit log. It has no state.
package modsecurity

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/corazawaf/coraza-coreruleset/v4"
)

// Both versions of the Core Rule Set default to paranoia level 1 and a threshold of 5.
const directives = `SecRuleEngine On
SecRequestBodyAccess On
SecRequestBodyLimit 131072
SecRequestBodyNoFilesLimit 131072
SecResponseBodyAccess Off
SecAuditEngine Off
SecDefaultAction "phase:1,log,noauditlog,pass"
SecDefaultAction "phase:2,log,noauditlog,pass"
SecAction "id:900990,phase:1,pass,nolog,setvar:tx.crs_setup_version=%[1]s"
Include %[2]s/REQUEST-901-INITIALIZATION.conf
`

// Packages is the directory into which Debian's packages are extracted.
type Packages string

// Libraries returns the environment variable with which the module finds its libraries.
func (p Packages) Libraries() string {
	dirs, _ := filepath.Glob(filepath.Join(string(p), "usr/lib/*-linux-gnu")) // the loader reports a missing library
	return "LD_LIBRARY_PATH=" + strings.Join(dirs, ":")
}

// RuleSet is a configuration with one version of the Core Rule Set.
type RuleSet struct{ Version, Directives string }

// RuleSets returns Debian's version, and then the version that the firewall embeds, which it copies to dir.
func (p Packages) RuleSets(dir string) ([]RuleSet, error) {
	packaged, err := ruleSet(filepath.Join(string(p), "usr/share/modsecurity-crs/rules"))
	if err != nil {
		return nil, fmt.Errorf("%w: run `tools/proxies.sh modsecurity`", err)
	}
	copyErr := copyEmbedded(dir)
	embedded, err := ruleSet(dir)
	return []RuleSet{packaged, embedded}, errors.Join(copyErr, err)
}

// copyEmbedded restores the blank lines between rules. ModSecurity requires one after a rule without actions.
func copyEmbedded(dir string) error {
	names, err := fs.Glob(coreruleset.FS, "@owasp_crs/*")
	err = errors.Join(err, os.MkdirAll(dir, 0o750))
	for _, name := range names {
		text, readErr := fs.ReadFile(coreruleset.FS, name)
		text = bytes.ReplaceAll(text, []byte("\"\nSec"), []byte("\"\n\nSec"))
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(dir, filepath.Base(name)), text, 0o600))
	}
	return err
}

func ruleSet(dir string) (RuleSet, error) {
	text, err := os.ReadFile(filepath.Join(dir, "REQUEST-901-INITIALIZATION.conf"))
	if err != nil {
		return RuleSet{}, err
	}
	version := regexp.MustCompile(`ver:'OWASP_CRS/([0-9.]+)'`).FindStringSubmatch(string(text))
	if version == nil {
		return RuleSet{}, fmt.Errorf("the rules in %s state no version", dir)
	}
	files, err := filepath.Glob(filepath.Join(dir, "REQUEST-9[1-9]*.conf"))
	settings := fmt.Sprintf(directives, strings.ReplaceAll(version[1], ".", ""), dir)
	return RuleSet{version[1], settings + "Include " + strings.Join(files, "\nInclude ") + "\n"}, err
}
