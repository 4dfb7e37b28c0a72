package engine

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"slices"
	"strings"
)

var quoteName = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// withPlainNames returns a multipart body in which each field also has its name* or name*0 (RFC 2231) as the parameter name.
// Many services read those parameters, but mime/multipart, from which Coraza takes the names, ignores them.
// It returns false if a field has two different names, or one that a header cannot hold.
func withPlainNames(contentType string, body []byte) ([]byte, bool) {
	if bytes.IndexByte(body, '*') < 0 {
		return body, true
	}
	_, typeParams, _ := mime.ParseMediaType(contentType)
	boundary := typeParams["boundary"]
	parts := multipart.NewReader(bytes.NewReader(body), boundary)
	var out bytes.Buffer
	for changed := false; ; {
		part, err := parts.NextRawPart()
		if changed && err == io.EOF { //nolint:errorlint // a truncated body gives a wrapped io.EOF
			return fmt.Appendf(out.Bytes(), "--%s--\r\n", boundary), true
		} else if err != nil {
			return body, true // Coraza reports what is malformed
		}
		disposition, params, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		if name := params["name"]; disposition == "form-data" && name != "" && name != part.FormName() {
			if part.FormName() != "" || strings.ContainsFunc(name, func(c rune) bool { return c < ' ' }) {
				return nil, false
			}
			header := &part.Header["Content-Disposition"][0]
			*header, changed = strings.TrimRight(*header, "; \t")+`; name="`+quoteName.Replace(name)+`"`, true
		}
		fmt.Fprintf(&out, "--%s\r\n", boundary)
		for _, key := range slices.Sorted(maps.Keys(part.Header)) {
			for _, value := range part.Header[key] {
				fmt.Fprintf(&out, "%s: %s\r\n", key, value)
			}
		}
		out.WriteString("\r\n")
		if _, err := out.ReadFrom(part); err != nil {
			return body, true
		}
		out.WriteString("\r\n")
	}
}
