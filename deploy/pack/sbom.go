package main

import (
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"
)

// object is a JSON object; its keys are written in sorted order.
type object = map[string]any

// writeSBOM lists the modules that are linked into a program, as CycloneDX 1.6.
func writeSBOM(w io.Writer, at time.Time, version, path string) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	components := []object{library("stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, m := range info.Deps {
		m = cmp.Or(m.Replace, m)
		components = append(components, library(m.Path, m.Version))
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": components,
		"metadata": object{"timestamp": at, "component": object{
			"type": "application", "name": "supercluster", "version": version, "licenses": []object{{"license": object{"id": "MIT"}}},
			"hashes": []object{{"alg": "SHA-256", "content": fmt.Sprintf("%x", sha256.Sum256(program))}},
		}},
	})
}

func library(path, version string) object {
	purl := "pkg:golang/" + path + "@" + url.QueryEscape(version)
	return object{"type": "library", "name": path, "version": version, "purl": purl, "bom-ref": purl}
}
