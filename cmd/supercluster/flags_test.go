package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
)

// goWords are those of Go's parsers, which tell a user nothing.
var goWords = []string{"strconv", "parsing", "invalid argument", "invalid syntax", "missing unit", "parse error", "must be formatted", "shorthand", "needs an argument"}

// fails runs a command line that must be refused, and gives what is printed and the exit code.
func fails(t *testing.T, args ...string) (text string, code int) {
	t.Helper()
	var out, errOut bytes.Buffer
	app := &cli.App{Out: &out, Err: &errOut, Getenv: os.Getenv, Version: "test"}
	root := rootCommand(app)
	root.SetArgs(args)
	code = cli.Report(&errOut, root.ExecuteContext(t.Context()))
	for _, word := range goWords {
		if strings.Contains(errOut.String(), word) {
			t.Errorf("%q: %q speaks Go", args, errOut.String())
		}
	}
	return errOut.String(), code
}

func TestFlags_WhatIsWrong(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"dev --regions x", "error: --regions: \"x\" is not an integer below 9223372036854775808 (see `supercluster dev --help`)\n"},
		{"dev --delay 5", "error: --delay: \"5\" is not a duration such as 500ms, 10s or 5m (see `supercluster dev --help`)\n"},
		{"service register web --port 99999999999", "error: --port: \"99999999999\" is not a number from 0 to 4294967295 (see `supercluster service register --help`)\n"},
		{"service register web --named-port a=b", "error: --named-port: \"a=b\" is not NAME=NUMBER or a comma-separated list of such pairs (see `supercluster service register --help`)\n"},
		{"service register web --meta a", "error: --meta: \"a\" is not KEY=VALUE (see `supercluster service register --help`)\n"},
		{"service put web --meta a=1 --meta a=2", "error: --meta: specifies \"a\" twice (see `supercluster service put --help`)\n"},
		{"service register web --named-port a=1,a=2", "error: --named-port: specifies \"a\" twice (see `supercluster service register --help`)\n"},
		{"config watch --from-revision -3", "error: --from-revision: \"-3\" is not a number from 0 to 18446744073709551615 (see `supercluster config watch --help`)\n"},
		{"lookup web --no-forward=maybe", "error: --no-forward: \"maybe\" is not true or false (see `supercluster lookup --help`)\n"},
		{"lookup web -o", "error: --output: requires a value (see `supercluster lookup --help`)\n"},
		{"lookup web --tag", "error: --tag: requires a value (see `supercluster lookup --help`)\n"},
		{"lookup -x", "error: unknown flag: -x (see `supercluster lookup --help`)\n"},
		{"lookup ---x", "error: \"---x\" is not a valid flag (see `supercluster lookup --help`)\n"},
		{"lookup --tga v1", "error: unknown flag: --tga (did you mean --tag?)\n"},
		{"lookup --qqqqqqqqq", "error: unknown flag: --qqqqqqqqq (see `supercluster lookup --help`)\n"},
	} {
		if text, code := fails(t, strings.Fields(c.args)...); text != c.want || code != 2 {
			t.Errorf("%s: exit %d, %q, want %q", c.args, code, text, c.want)
		}
	}
}
