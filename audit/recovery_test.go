package audit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestFullDisk_RaisesAnAlarmAndMarksTheGap(t *testing.T) {
	for _, crash := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			export := filepath.Join(t.TempDir(), "export")
			n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.ExportFile = export })
			reader := Reader{n.region}
			n.leaveSpace(0)
			n.record(1, 3)
			time.Sleep(2*signEvery + exportEvery/2)
			if got := reader.Alarms(t.Context()); len(got) != 1 || !strings.Contains(got[0], "node n1 cannot write its audit log") {
				t.Errorf("alarms: %q", got)
			}
			if crash {
				n.crash()
			}
			n.stop()
			n.start()
			resp, err := reader.Verify(t.Context(), &pb.VerifyAuditLogRequest{})
			if must(t, err); !strings.Contains(fmt.Sprint(resp.GetWarnings()), "may be missing entries before entry 1") {
				t.Errorf("crash %v: %v", crash, resp)
			}
			if got := reader.Alarms(t.Context()); len(got) > 0 || n.online() != "" {
				t.Errorf("alarms %q, problems %q", got, n.online())
			}
			n.stop()
			exported, err := os.ReadFile(export)
			if must(t, err); !bytes.Equal(exported, n.contents()) {
				t.Errorf("the export differs from the log: %s", exported)
			}
		})
	}
}

func TestOpen_MarksARunThatCouldNotWriteAHead(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1", func(c *Config) {
		must(t, os.Mkdir(c.Dir, 0o700))
		must(t, os.WriteFile(filepath.Join(c.Dir, keyName+".new"), nil, 0o600))
	})
	if n.stop(); !bytes.Contains(n.contents(), []byte(methodRecovered)) {
		t.Errorf("entries: %s", n.contents())
	}
}

func TestVerify_SinceAfterATruncation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1")
		n.record(1, 3)
		n.stop()
		edit(t, n.files()[0], func(l [][]byte) [][]byte { return l[:2] })
		n.start()
		time.Sleep(time.Second)
		if n.stop(); !strings.Contains(n.offline(), "entry 3 was missing when the node started") {
			t.Errorf("the start is silent: %q", n.offline())
		}
		report, err := VerifyDir(t.Context(), n.config.Dir, "", time.Now())
		if must(t, err); problemsOf(report) != "" || !strings.Contains(fmt.Sprint(report.Warnings), "up to entry 4 is ignored") {
			t.Errorf("problems %q, warnings %v", problemsOf(report), report.Warnings)
		}
		future := time.Now().Add(time.Hour)
		_, offline := VerifyDir(t.Context(), n.config.Dir, "", future)
		_, online := Reader{n.region}.Verify(t.Context(), &pb.VerifyAuditLogRequest{Since: timestamppb.New(future)})
		if !fault.Is(offline, fault.Invalid) || !fault.Is(online, fault.Invalid) {
			t.Errorf("a future time: %v, %v", offline, online)
		}
		if _, err := VerifyDir(t.Context(), n.files()[0], "", time.Time{}); !strings.Contains(fmt.Sprint(err), "is not a directory") {
			t.Errorf("a file: %v", err)
		}
	})
}
