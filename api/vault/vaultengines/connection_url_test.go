package vaultengines

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
)

func (c *Connection) summary() string {
	return fmt.Sprint(c.Hosts(), " ", c.Database, " ", c.SSLMode, " ", c.Timeout, " ", c.Parameters)
}

func TestSetURL(t *testing.T) {
	for text, want := range map[string]string{
		"postgresql://{{username}}:{{password}}@db/shop":               "db shop prefer 0s ",
		"postgres://[::1]:1/a%20b?sslmode=require":                     "[::1]:1 a b require 0s ",
		"postgres://db/shop?connect_timeout=5&sslmode=verify-ca":       "db shop verify-ca 5s ",
		"postgres://db?connect_timeout=0&target_session_attrs=any":     "db  prefer 30s ",
		"postgres://a:1,[::1],b:2/shop?target_session_attrs=primary":   "a:1,[::1],b:2 shop prefer 0s target_session_attrs=primary",
		"postgres:///?host=a,b&port=1&dbname=shop&sslmode=allow":       "a:1,b:1 shop allow 0s ",
		"postgres://db?sslmode=verify-full&sslrootcert=system":         "db  verify-full 0s ",
		"host=db prefer_simple_protocol=true sslsni=0":                 "db  prefer 0s sslsni=0",
		"host=db default_query_exec_mode=exec sslsni=1":                "db  prefer 0s ",
		"postgres://db?application_name=a&options=-c%20a.b%3D1":        "db  prefer 0s application_name=a&options=-c+a.b%3D1",
		"host=a,::1 port = 1,2\n user={{username}} dbname='it\\'s x' ": "a:1,[::1]:2 it's x prefer 0s ",
	} {
		c := &Connection{}
		if user, password, err := c.SetURL(text); err != nil || user+password != "" || c.summary() != want || c.URL != text {
			t.Errorf("%s: got %q, %v, want %q", text, c.summary(), err, want)
		}
	}
}

func TestSetURL_Rejects(t *testing.T) {
	cases := map[string]string{
		"": "form", "mysql://u:CANARY@db": "form", "postgres://u:1/CANARY@db": "form", "host=db password='CANARY": "form",
		"postgres://db?CANARY@x=1": "form", "dbname=a": "1 to 8 hosts", "postgres://a,b,c,d,e,f,g,h,i": "1 to 8 hosts",
		"host=/tmp": "name or an IP address", "postgres://a,/db": "name or an IP address", "postgres://a?host=b": "parameter host",
		"host=a,b,c port=1,2": "one port", "host=a host=b": "host twice", "host=a sslmode=CANARY": "sslmode",
		"host=a PASSWORD=CANARY":    "lower case",
		"host=a connect_timeout=-1": "connect_timeout", "host=a target_session_attrs=standby": "target_session_attrs",
		"host=a sslsni=CANARY": "sslsni", "host=a statement_cache_mode=CANARY": "statement_cache_mode",
		"host=a client_encoding=SJIS": "client_encoding", "postgres://a?options=CANARY%00": "NUL", strings.Repeat("CANARY", 400): "limit",
	}
	for _, name := range slices.Concat(localParameters, clientParameters) {
		cases["postgres://db?"+name+"=CANARY"], cases["host=db "+name+"=CANARY"] = "parameter "+name, "parameter "+name
	}
	for text, want := range cases {
		_, _, err := new(Connection).SetURL(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "CANARY") {
			t.Errorf("%.80s: got %v, want an error with %q", text, err, want)
		}
	}
}

// TestSetURL_Property checks that a password is returned, and that what is shown means the same without it.
func TestSetURL_Property(t *testing.T) {
	const special = ` '\"=&?/#@:,%+;`
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		password := "CANARY"
		for range random.IntN(6) {
			password += string(special[random.IntN(len(special))])
		}
		for _, text := range []string{
			"postgres://" + url.UserPassword("u", password).String() + "@a:1,b/shop?application_name=x",
			"postgres://a/shop?user=u&connect_timeout=3&password=" + url.QueryEscape(password),
			"user=u password='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(password) + "' host=a",
		} {
			var c, again Connection
			user, got, err := c.SetURL(text)
			_, none, errAgain := again.SetURL(c.URL)
			if err != nil || errAgain != nil || user != "u" || got != password || none != "" || c.summary() != again.summary() ||
				strings.Contains(c.URL+c.Parameters, "CANARY") {
				t.Fatalf("%s: got %q, %q, %+v, %v, %v", text, user, got, c, err, errAgain)
			}
			_, _, _ = c.SetURL(text[:random.IntN(len(text))]) // it must not panic
		}
	}
}

func TestParseRotationStatements(t *testing.T) {
	const unquoted = `ALTER USER {{name}} WITH PASSWORD '{{password}}'`
	if _, err := parseRotationStatements("field", []string{unquoted}, "App"); err == nil {
		t.Error("a statement for the role app is accepted for App")
	}
	for statement, accepted := range map[string]bool{
		`ALTER USER "{{name}}" WITH PASSWORD '{{password}}';`:          true,
		`alter role "{{username}}"  encrypted password '{{password}}'`: true,
		`["ALTER ROLE \"{{name}}\" PASSWORD '{{password}}'"]`:          true,
		`ALTER ROLE "{{NAME}}" PASSWORD '{{password}}'`:                false,
		unquoted: true,
		`ALTER USER "{{name}}" WITH LOGIN PASSWORD '{{password}}'`: true,
		`ALTER USER "{{name}} PASSWORD '{{password}}'`:             false,
		`ALTER ROLE "other" PASSWORD '{{password}}'`:               false,
		`ALTER ROLE "{{name}}" PASSWORD '{{password}}' NOLOGIN`:    false,
		`ALTER ROLE "{{name}}" PASSWORD '{{password}}'; SELECT 1`:  false,
	} {
		if _, err := parseRotationStatements("field", []string{statement}, "app"); (err == nil) != accepted {
			t.Errorf("%s: got %v", statement, err)
		}
	}
}

func TestDecodeStatements(t *testing.T) {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	got := decodeStatements([]string{` ["a;", "", "b"]`, encode("c; d") + "\n", encode(`["e"]`), "ROLLBACK", "[]", "[1]"})
	if want := []string{"a;", "b", "c; d", "e", "ROLLBACK", "[1]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
