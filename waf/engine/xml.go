package engine

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"supercluster/waf/rules"
)

// parseXML collects the texts and attribute values of a document, each under the local name of its
// element or attribute. Values that an exception names become arguments, since an exception cannot
// remove a single value from XML:/*.
func parseXML(body []byte, v plugintypes.TransactionVariables, _ plugintypes.BodyProcessorOptions) error {
	excepted, keeps := v.TX().Get(varXMLArgs), slices.Contains(v.TX().Get(varKeepsXML), "true")
	add := func(selector, name, value string) {
		isArg := slices.Contains(excepted, strings.ToLower(name))
		if isArg {
			v.ArgsPost().Add(name, value)
		} else {
			v.TX().Add(rules.XMLPrefix+name, value)
		}
		if !isArg || keeps {
			v.RequestXML().Add(selector, value)
		}
	}
	return walkXML(body, add)
}

// maxXMLName bounds the names of elements, which are repeated for each of their texts.
const maxXMLName = 256

// walkXML visits the values of a document. Like lenient services, it accepts unbalanced tags.
func walkXML(body []byte, visit func(selector, name, value string)) error {
	d := xml.NewDecoder(bytes.NewReader(body))
	d.Strict, d.Entity, d.CharsetReader = false, xml.HTMLEntity, singleByteReader
	open := []string{""}
	var text []byte // joined across comments and CDATA sections, as the service reads it
	flush := func() {
		if value := bytes.TrimSpace(text); len(value) > 0 {
			visit("/*", open[len(open)-1], string(value))
		}
		text = text[:0]
	}
	defer flush()
	for {
		token, err := d.RawToken()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch token := token.(type) {
		case xml.CharData:
			text = append(text, token...)
		case xml.StartElement:
			flush()
			open = append(open, token.Name.Local[:min(len(token.Name.Local), maxXMLName)])
			for _, a := range token.Attr {
				visit("//@*", a.Name.Local, a.Value)
			}
		case xml.EndElement:
			flush()
			open = open[:max(1, len(open)-1)]
		}
	}
}

// singleByteReader reads the character sets other than UTF-8 that the core rules allow. All of them
// are read as Latin-1, from which they differ only outside of ASCII.
func singleByteReader(charset string, in io.Reader) (io.Reader, error) {
	if !slices.Contains([]string{"us-ascii", "iso-8859-1", "iso-8859-15", "windows-1252"}, strings.ToLower(charset)) {
		return nil, fmt.Errorf("unsupported character set %q", charset)
	}
	if _, converted := in.(*latin1); converted { // a second declaration
		return in, nil
	}
	raw, err := io.ReadAll(in)
	out := &latin1{}
	for _, c := range raw {
		out.WriteRune(rune(c))
	}
	return out, err
}

// latin1 is text that was converted to UTF-8.
type latin1 struct{ bytes.Buffer }
