package archive

//lint:file-ignore SA1019 Users have X25519 keys.

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/tests3"
)

func written(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(0, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// saved joins lines as some editor might.
func saved(random *rand.Rand, lines ...string) string {
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	text, end := pick("", "\ufeff", "\ufeff\ufeff"), pick("\n", "\r\n", "\r", "\r\r\n", "\r\r")
	for _, line := range lines {
		text += pick("", " ", "\t", "\u00a0", "\u200b") + line + pick("", "  ", "\u00a0", "\u200b") + end
	}
	return text + pick("", "\x1a")
}

func TestFiles_SavedForms(t *testing.T) {
	key := must(age.GenerateX25519Identity()).String()
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		section := []string{"[ours]", "[ ours ]", "[profile ours]"}[seed%3]
		equals := []string{"=", " = ", ": ", "\u00a0=\u00a0"}[seed%4]
		text := saved(random, "# comment", "[default]", "region = other", section, "endpoint_url"+equals+"https://s3.example:9000",
			"aws_access_key_id"+equals+"id", "aws_secret_access_key"+equals+"a=b:c/d", "s3 =", "addressing_style"+equals+"path")
		c, err := Access{File: written(t, text), Profile: "ours", Getenv: func(string) string { return "" }}.account()
		if err != nil || c.endpoint.Host != "s3.example:9000" || c.key != "id" || c.secret != "a=b:c/d" || c.region != "" {
			t.Fatalf("%q: %+v, %v", text, c, err)
		}
		keys, err := Identities(written(t, saved(random, "# public key: age1", []string{key, strings.ToLower(key)}[seed%2])))
		if err != nil || len(keys) != 1 || keys[0].(*age.X25519Identity).String() != key {
			t.Fatalf("seed %d: %d keys, %v", seed, len(keys), err)
		}
	}
	if c, err := accessTo("https://s3.example\r", "secret\r").account(); err != nil || c.secret != "secret" {
		t.Errorf("variables with a CR: %v", err)
	}
}

func TestFiles_ErrorsNameTheFlaw(t *testing.T) {
	identity := must(age.GenerateX25519Identity())
	key := identity.String()
	for flaw, text := range map[string]string{
		"line 2 is a public key": "# a\r" + identity.Recipient().String(), "only comments": "# a\n", "U+0022": `"` + key + `"`,
		"line 1 is truncated": key[:40] + "\n" + key[40:], "code fence": "```\n" + key, "encrypted file": "-----BEGIN AGE ENCRYPTED FILE-----",
		"SSH": "-----BEGIN OPENSSH PRIVATE KEY-----",
	} {
		_, err := Identities(written(t, text))
		if wantFault(t, err, fault.Invalid, flaw); err != nil && strings.Contains(err.Error(), key[16:30]) {
			t.Errorf("the error shows the key: %v", err)
		}
	}
	const front = "[default]\nendpoint_url = http://127.0.0.1:1\naws_access_key_id = a\n"
	for flaw, text := range map[string]string{
		"is missing aws_secret_access_key:": front + "secret_key = " + tests3.Secret,
		"U+201C":                            front + "aws_secret_access_key = \u201c" + tests3.Secret + "\u201d",
		"[default] is missing":              "Access key ID,Secret access key\r\na," + tests3.Secret,
		"auto, path or virtual":             front + "aws_secret_access_key = b\naddressing_style = dns",
		"not an IP address":                 front + "aws_secret_access_key = b\naddressing_style = virtual",
	} {
		_, err := Open("s3://backups", Access{File: written(t, text), Getenv: func(string) string { return "" }})
		wantFault(t, err, fault.Invalid, flaw)
	}
}

func TestOpen_URLIsNoPath(t *testing.T) {
	for _, target := range []string{"gs://b", "S3://b", "s3:/b", "s3:b", " s3://b", `s3:\\b`, "file:///b", "https://a:" + tests3.Secret + "@b", "me@host:/b", ""} {
		_, err := Open(target, Access{})
		wantFault(t, err, fault.Invalid, "s3://BUCKET/PREFIX")
	}
	for _, target := range []string{"./s3:/b", "/a:/b", "b", "2026-05-01T10:00", "s3"} {
		open(t, target, Access{})
	}
}
