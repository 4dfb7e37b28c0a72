package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
)

func openPseudoTerminal(t *testing.T) (outer, inner *os.File) {
	t.Helper()
	outer, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { outer.Close() })
	if err := unix.IoctlSetPointerInt(int(outer.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(outer.Fd()), unix.TIOCGPTN)
	if err == nil {
		inner, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return outer, inner
}

// onTerminal runs a command on a terminal, types one answer at each prompt, and returns what
// the terminal showed. The answer "signal" cancels the command instead.
func (s secretCLI) onTerminal(t *testing.T, line string, answers ...string) (shown string, code int) {
	t.Helper()
	outer, inner := openPseudoTerminal(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var screen lockedBuffer
	exited, drained := make(chan int, 1), make(chan struct{})
	go func() {
		_, _ = io.Copy(&screen, outer) // ends with an error when the inner side is closed
		close(drained)
	}()
	go func() {
		exited <- testcli.Run(ctx, append([]string{"--server", s.server}, strings.Fields(line)...), inner, inner, inner)
	}()
	for i, answer := range answers {
		if err := procs.WaitUntil(ctx, "a prompt", func(context.Context) bool {
			return strings.Count(screen.String(), "(hidden")+strings.Count(screen.String(), "[y/N]") > i
		}); err != nil {
			t.Errorf("%s: %v: %q", line, err, screen.String())
		} else if answer == "signal" {
			cancel()
		} else if _, err := outer.WriteString(answer); err != nil {
			t.Error(err)
		}
	}
	code = <-exited
	if state, err := unix.IoctlGetTermios(int(inner.Fd()), unix.TCGETS); err != nil || state.Lflag&unix.ECHO == 0 {
		t.Errorf("%s: echo is still off (error %v)", line, err)
	}
	if strings.Contains(line, "--timeout") { // a question that has expired is still reading, which keeps the terminal open
		importOK(outer.WriteString("\n"))
	}
	inner.Close()
	<-drained
	return screen.String(), code
}

func (s secretCLI) testTerminal(t *testing.T) {
	long := strings.Repeat("CANARY", 1000) // more than a terminal in line mode keeps
	for _, c := range []struct {
		line    string
		answers []string
		code    int
		want    map[string]string
	}{
		{"put typed user=app a b", []string{"wrong\x15CANARYé\x7f1\r", long + "\n"}, 0, map[string]string{"user": "app", "a": "CANARY1", "b": long}},
		{"put typed", []string{"@CANARY \r\n"}, 0, map[string]string{"value": "@CANARY "}},
		{"put typed pem=-", []string{"CANARY\rtwo\r\x04"}, 0, map[string]string{"pem": "CANARY\ntwo\n"}},
		{"put untyped a", []string{"CANARY\x03"}, 130, nil},
		{"put untyped a", []string{"signal"}, 130, nil},
		{"put untyped a", []string{"\r"}, 2, nil},
		{"put untyped a", []string{"CANARY\x1b[D\r"}, 2, nil},
		{"put untyped a", []string{"CANARY\rCANARY\r"}, 2, nil},
	} {
		if shown, code := s.onTerminal(t, "secret "+c.line, c.answers...); code != c.code || strings.Contains(shown, "CANARY") {
			t.Errorf("%s with %.30q: exit %d, %.200q", c.line, c.answers, code, shown)
		}
		for name, value := range c.want {
			s.wantField(t, "typed", name, value)
		}
	}
	s.wantExit(t, 4, "secret", "get", "untyped")
	if shown, _ := s.onTerminal(t, "secret put typed a", "b\r"); !strings.Contains(shown, "the field name is not encrypted") {
		t.Errorf("the prompt is %q", shown)
	}
	shown, code := s.onTerminal(t, "secret put typed Xk9mQ2vLp8=zR4 S3AccessKey=a OAuth2ClientID=b K8S_E2E_KEY=c")
	if code != 0 || strings.Count(shown, "warning") != 1 || !strings.Contains(shown, "name of field 1") || strings.Contains(shown, "Xk9") {
		t.Errorf("a name that looks random: exit %d, %q", code, shown)
	}

	for _, c := range []struct {
		flags, yes string
		answers    []string
		code, get  int
	}{
		{"", "", []string{"\n"}, 2, 0},
		{"--dry-run", "", nil, 2, 0},
		{"", "0", []string{"y\n"}, 0, 4},
		{"--yes", "", nil, 0, 4},
		{"--timeout 50ms", "", nil, 2, 0},
		{"", "maybe", nil, 2, 0},
		{"", "1", nil, 0, 4},
	} {
		t.Setenv("SUPERCLUSTER_YES", c.yes)
		s.must(t, "", "secret", "put", "doomed", "a=1")
		if shown, code := s.onTerminal(t, "secret destroy doomed "+c.flags, c.answers...); code != c.code ||
			strings.Contains(shown, "[y/N]") && !strings.Contains(shown, "SUPERCLUSTER_YES=1") {
			t.Errorf("destroy %s with %q and %q: exit %d, %q", c.flags, c.answers, c.yes, code, shown)
		}
		s.wantExit(t, c.get, "secret", "get", "doomed")
	}

	s.must(t, "start\x1b]0;title\a\r\u009b\u202eend", "secret", "put", "control", "a=-")
	for _, flags := range []string{"--field a", "--reveal", "--reveal -o json", "--reveal -o yaml"} {
		shown, code := s.onTerminal(t, "secret get control "+flags)
		if code != 0 || !strings.Contains(shown, "start") || !strings.HasSuffix(shown, "\n") ||
			strings.ContainsAny(strings.ReplaceAll(shown, "\r\n", ""), "\x1b\a\r\u009b\u202e") {
			t.Errorf("%s: exit %d, %q", flags, code, shown)
		}
	}
}
