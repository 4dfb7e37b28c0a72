package checks

import (
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/api/consul/wire"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func shell(line string) *wire.CheckDefinition {
	return &wire.CheckDefinition{CheckProbe: wire.CheckProbe{Args: []string{"/bin/sh", "-c", line}}}
}

func TestScript_Results(t *testing.T) {
	t.Setenv("SUPERCLUSTER_TOKEN", "secret")
	for _, tt := range []struct{ line, status, output string }{
		{`echo "$GIVEN-$SUPERCLUSTER_TOKEN."`, wire.Passing, "given-."},
		{"echo slow >&2; exit 1", wire.Warning, "slow"},
		{"exit 2", wire.Critical, "exit status 2"},
		{"kill -9 $$", wire.Critical, "killed"},
		{"head -c 3000000 /dev/zero; echo end", wire.Passing, "\x00end"},
	} {
		status, output := runScript(t.Context(), shell(tt.line), []string{"GIVEN=given", "PATH=" + os.Getenv("PATH")})
		if status != tt.status || !strings.Contains(output, tt.output) || len(output) > 4096 {
			t.Errorf("%s: got %s with %d bytes %.80q, want %s with %q", tt.line, status, len(output), output, tt.status, tt.output)
		}
	}
}

func TestScript_TimeoutKillsTheGroup(t *testing.T) {
	d := shell("/bin/sleep 600 & echo $!; wait")
	for d.Timeout = wire.Duration(50 * time.Millisecond); ; d.Timeout *= 2 {
		status, output := runScript(t.Context(), d, nil)
		heading, pid, started := strings.Cut(output, "\n\n")
		if status != wire.Critical || !strings.HasPrefix(heading, "Timed out") {
			t.Fatalf("got %s with %q", status, output)
		}
		if !started {
			continue
		}
		wait.For(t, time.Minute, "the exit of child "+pid, func() bool {
			stat, err := os.ReadFile("/proc/" + pid + "/stat")
			return err != nil || strings.Contains(string(stat), ") Z ")
		})
		return
	}
}
