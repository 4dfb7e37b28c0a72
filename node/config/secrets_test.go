package config

import (
	"strings"
	"testing"
)

func TestCheck_Secrets(t *testing.T) {
	for want, change := range map[string]func(*Secrets){
		"":                                  func(*Secrets) {},
		`"awskms" is not supported`:         func(s *Secrets) { s.KMS.Type = "awskms" },
		"kms.token-file: is required":       func(s *Secrets) { s.KMS.TokenFile = "" },
		"must use https":                    func(s *Secrets) { s.KMS.Address = "http://vault.example.org" },
		"without credentials":               func(s *Secrets) { s.KMS.Address = "https://user:canary@vault.example.org" },
		"kms.ca: requires an https address": func(s *Secrets) { s.KMS.Address, s.KMS.CA = "http://127.0.0.1:8200", "ca.pem" },
		"is not the name of a key":          func(s *Secrets) { s.KMS.Key = "../other" },
		"is not a path":                     func(s *Secrets) { s.KMS.Mount = "transit/../sys" },
		"decrypt-only: requires":            func(s *Secrets) { s.KMS.DecryptOnly = true },
		"previous-key: requires":            func(s *Secrets) { *s = Secrets{PreviousKey: "old.key"} },
	} {
		c := &checker{server: &Server{Secrets: Secrets{KMS: KMS{Type: "transit", Address: "https://vault.example.org:8200", Key: "sc", TokenFile: "token"}}}}
		change(&c.server.Secrets)
		c.secrets()
		if got := strings.Join(c.problems, "\n"); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "canary") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
