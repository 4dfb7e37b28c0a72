package engine

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
	"slices"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
)

// extendedNames is the action rules.ExtendedNamesAction. Coraza takes the names of parts from mime/multipart, which ignores
// the parameters name* and name*0 of RFC 2231. Many services read them. A part that also has a plain name keeps both.
type extendedNames struct{}

func (extendedNames) Init(plugintypes.RuleMetadata, string) error { return nil }

func (extendedNames) Type() plugintypes.ActionType { return plugintypes.ActionTypeNondisruptive }

func (extendedNames) Evaluate(_ plugintypes.RuleMetadata, tx plugintypes.TransactionState) {
	found, _ := judging.Load(tx)
	in, ok := found.(*inspection)
	if !ok || bytes.IndexByte(in.multipart, '*') < 0 {
		return
	}
	v := tx.Variables()
	_, params, _ := mime.ParseMediaType(v.RequestHeaders().Get("content-type")[0]) // Coraza reports what is malformed
	parts, renamed := multipart.NewReader(bytes.NewReader(in.multipart), params["boundary"]), map[string]int{}
	for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
		_, params, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		name := params["name"]
		if name == "" || name == part.FormName() {
			continue
		}
		v.MultipartName().Add(name, name)
		if part.FileName() != "" {
			v.FilesNames().Add("", name)
			v.MultipartFilename().Add(name, part.FileName())
			continue
		}
		value, _ := io.ReadAll(part)
		v.ArgsPost().Add(name, string(value))
		if part.FormName() == "" {
			renamed[string(value)]++
		}
	}
	// Without a name, these values would be scored again, and no exception would cover them.
	unnamed := slices.DeleteFunc(v.ArgsPost().Get(""), func(value string) bool {
		renamed[value]--
		return renamed[value] >= 0
	})
	v.ArgsPost().Remove("")
	for _, value := range unnamed {
		v.ArgsPost().Add("", value)
	}
}
