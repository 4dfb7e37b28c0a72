package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
)

func helpText(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := run(t.Context(), args, nil, &out, &out); code != 0 {
		t.Fatalf("%q: exit %d, %s", args, code, out.String())
	}
	return out.String()
}

func TestHelp_ShowsTwentyCommands(t *testing.T) {
	short, all := helpText(t, "--help"), helpText(t, "help", "--all")
	if helpText(t) != short || helpText(t, "help") != short || !strings.Contains(short, "`supercluster help --all`") {
		t.Errorf("the forms of the main help differ, or do not lead to the other commands:\n%s", short)
	}
	shown := 0
	for _, c := range tree().Commands() {
		line := regexp.MustCompile(`(?m)^  ` + c.Name() + ` +` + regexp.QuoteMeta(c.Short) + `$`)
		if !line.MatchString(all) {
			t.Errorf("help --all does not list %s", c.Name())
		}
		if line.MatchString(short) {
			shown++
		}
	}
	if shown != 20 || !regexp.MustCompile(`(?m)^  region +Drain .* take over `).MatchString(short) {
		t.Errorf("the main help has %d commands, or does not name drains and takeovers:\n%s", shown, short)
	}
	if text := helpText(t, "help", "region"); !strings.Contains(text, "\n  undrain ") {
		t.Errorf("the help of a command is shortened:\n%s", text)
	}
}

func TestUnknownCommand_SuggestsSubcommands(t *testing.T) {
	for args, want := range map[string]string{
		"drain dc1":                      "(did you mean `supercluster region drain`?)",
		"drian dc1":                      "(did you mean `supercluster region drain`?)",
		"drain":                          "(did you mean `supercluster proxy drain` or `supercluster region drain`?)",
		"register web --address 1.2.3.4": "(did you mean `supercluster service register`?)",
		"create token ci":                "(did you mean `supercluster token create`?)",
		"peer ls":                        "(did you mean `supercluster region peer`?)",
		"region invite":                  "(did you mean `supercluster region peer invite`?)",
		"list routes":                    "(use `supercluster route list`)",
		"list":                           "as in `supercluster access list`; run `supercluster help --all` to list the commands)",
		"statsu":                         `(did you mean "status"?)`,
		"service lsit":                   `(did you mean "list"?)`,
		"takeover dc1":                   "(use `supercluster region adopt`)",
		"snapshot save x":                "(use `supercluster backup`)",
		"info":                           "(use `supercluster status`)",
		"xyzzy":                          "(run `supercluster help --all` to list the commands)",
		"region xyzzy":                   "(run `supercluster region --help` to list the commands)",
	} {
		if text, code := fails(t, strings.Fields(args)...); code != 2 || !strings.Contains(text, want) {
			t.Errorf("%s: exit %d, %q, want %q", args, code, text, want)
		}
	}
}
