package engine

import (
	"bytes"
	"encoding/xml"
	"slices"
	"strings"
	"testing"
)

// The firewall sees each attribute and text that a strict parser gives to a service.
func FuzzXML(f *testing.F) {
	f.Add([]byte(`<?xml version="1.0"?><a x:b="c&amp;">d<!-- e --><![CDATA[<f>]]><g h='&#105;'/> j </a>`))
	f.Add([]byte("<?xml version='1.0' encoding='iso-8859-1'?><!DOCTYPE a [<!ENTITY b 'c'>]><a>\xe4&b;</b></a>"))
	f.Fuzz(func(t *testing.T, body []byte) {
		var seen strings.Builder
		if walkXML(body, func(_, _, value string) { seen.WriteString(value) }) != nil {
			return
		}
		strict := xml.NewDecoder(bytes.NewReader(body))
		for token, err := strict.Token(); err == nil; token, err = strict.Token() {
			var values []string
			switch token := token.(type) {
			case xml.CharData:
				values = append(values, string(bytes.TrimSpace(token)))
			case xml.StartElement:
				for _, a := range token.Attr {
					values = append(values, a.Value)
				}
			}
			if slices.ContainsFunc(values, func(v string) bool { return !strings.Contains(seen.String(), v) }) {
				t.Fatalf("the service reads %q, and the firewall %q", values, seen.String())
			}
		}
	})
}
