package testxds

import (
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"
)

// GoldenFiles returns the golden files of package resources with a name prefix.
func GoldenFiles(t *testing.T, prefix string) []string {
	t.Helper()
	files, err := filepath.Glob(moduleRoot(t) + "/xds/resources/testdata/" + prefix + "*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden file %s: %v", prefix, err)
	}
	return files
}

// ReadGolden decodes a golden file.
func ReadGolden[M proto.Message](t *testing.T, file string, m M) M {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if text, err = yaml.YAMLToJSON(text); err != nil {
		t.Fatal(err)
	}
	if err := protojson.Unmarshal(text, m); err != nil {
		t.Fatal(err)
	}
	return m
}
