package config

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSize_RoundTrips(t *testing.T) {
	random := rand.New(rand.NewPCG(38, 6))
	for range 1000 {
		want := random.Int64N(1<<19) << random.IntN(41)
		if got, err := parseSize(sizeText(want)); err != nil || got != want {
			t.Fatalf("%d is written as %s and read as %d, %v", want, sizeText(want), got, err)
		}
	}
	for _, text := range []string{"", "MiB", "-1KiB", "1.GiB", "64XB", "99999999TiB"} {
		if n, err := parseSize(text); err == nil {
			t.Errorf("%q is read as %d", text, n)
		}
	}
}

func TestUnits(t *testing.T) {
	for text, want := range map[string]int64{"1kB": 1000, "1KB": 1000, "64MB": 64e6, "1.5GiB": 3 << 29} {
		if got, err := parseSize(text); err != nil || got != want {
			t.Errorf("%s is read as %d, %v", text, got, err)
		}
	}
	for text, want := range map[string]float64{"90d": 2160, "1d12h": 36, "2h": 2, "d": 0, "1d2": 0} {
		if got, err := parseDuration(text); (err != nil) != (want == 0) || got.Hours() != want {
			t.Errorf("%s is read as %v, %v", text, got, err)
		}
	}
}

func TestCheck_Audit(t *testing.T) {
	for key, change := range map[string]func(*Audit){
		"":                  func(a *Audit) { a.ExportOTLP, a.ExportFile = "https://collector:4317", "/data/audit.jsonl" },
		"audit.file-size":   func(a *Audit) { a.FileSize = 0 },
		"audit.max-size":    func(a *Audit) { a.MaxSize = a.FileSize },
		"audit.buffer":      func(a *Audit) { a.Buffer = 0 },
		"audit.file-age":    func(a *Audit) { a.FileAge = -1 },
		"audit.retention":   func(a *Audit) { a.Retention = 0 },
		"audit.export-otlp": func(a *Audit) { a.ExportOTLP = "https://user:password@collector:4317" },
		"audit.export-file": func(a *Audit) { a.ExportFile = "/data/audit/head.json" },
		"audit.enabled":     func(a *Audit) { a.Enabled, a.Reads = false, true },
	} {
		s := Default()
		s.Node, s.DataDir, s.Members = "n1", "/data", map[string]string{"n1": "127.0.0.1:8300"}
		change(&s.Audit)
		if err := s.Check(); (err == nil) != (key == "") || err != nil && (!strings.HasPrefix(err.Error(), key+": ") || strings.Contains(err.Error(), "password")) {
			t.Errorf("%q: %v", key, err)
		}
	}
}
